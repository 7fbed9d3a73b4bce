"""Draws the results of speed.py as an SVG for light and dark pages: one bar per row, which shows how many times as fast Lode is."""

import math
from dataclasses import dataclass
from html import escape

TITLE = "Requests per second: Lode as a multiple of MinIO"

# All lengths are in pixels.
WIDTH = 860
TOP = 92
BOTTOM = 34
ROW_HEIGHT = 20
BAR_HEIGHT = 14
# The space between the rows of two different requests.
GROUP_GAP = 8
MARGIN = 20
CLIENTS_RIGHT = 210
PLOT_LEFT = 270
PLOT_RIGHT = 650
LODE_RIGHT = 770
MINIO_RIGHT = WIDTH - MARGIN

STYLE = """\
.paper{fill:#fff}.ink{fill:#1f2328}.faint{fill:#59636e}.faster{fill:#0969da}.slower{fill:#bc4c00}
.grid{stroke:#d1d9e0}.even{stroke:#59636e}
text{font:12px system-ui,'DejaVu Sans',sans-serif}.title{font-size:16px;font-weight:600}
@media(prefers-color-scheme:dark){.paper{fill:#0d1117}.ink{fill:#f0f6fc}.faint{fill:#9198a1}.faster{fill:#58a6ff}.slower{fill:#f0883e}
.grid{stroke:#30363d}.even{stroke:#9198a1}}"""


@dataclass(frozen=True)
class Bar:
    request: str
    clients: int
    lode_per_second: float
    minio_per_second: float

    @property
    def ratio(self) -> float:
        return self.lode_per_second / self.minio_per_second


@dataclass(frozen=True)
class Axis:
    """A logarithmic scale between two powers of two, so that half as fast and twice as fast have bars of the same length."""

    lowest_power: int
    highest_power: int

    def x(self, ratio: float) -> float:
        share = (math.log2(ratio) - self.lowest_power) / (self.highest_power - self.lowest_power)
        return PLOT_LEFT + share * (PLOT_RIGHT - PLOT_LEFT)


def draw(bars: list[Bar], subtitle: str) -> str:
    """The bars of one request must follow each other."""
    powers = [math.log2(bar.ratio) for bar in bars]
    axis = Axis(min(-1, math.floor(min(powers))), max(1, math.ceil(max(powers))))
    rows = []
    y = TOP - GROUP_GAP
    for index, bar in enumerate(bars):
        if index == 0 or bar.request != bars[index - 1].request:
            y += GROUP_GAP
            rows.append(_text(bar.request, MARGIN, y + BAR_HEIGHT - 3))
        rows.append(_row(bar, axis, y))
        y += ROW_HEIGHT
    heading = TOP - 14
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {y + BOTTOM}" role="img" aria-label="{TITLE}">',
        f"<style>{STYLE}</style>",
        '<rect class="paper" width="100%" height="100%"/>',
        _text(TITLE, MARGIN, 30, style="ink title"),
        _text(subtitle, MARGIN, 50, style="faint"),
        _text("Clients", CLIENTS_RIGHT, heading, style="faint", anchor="end"),
        _text("Lode is slower", axis.x(1) - 8, heading, style="slower", anchor="end"),
        _text("Lode is faster", axis.x(1) + 8, heading, style="faster"),
        _text("Lode", LODE_RIGHT, heading, style="faint", anchor="end"),
        _text("MinIO", MINIO_RIGHT, heading, style="faint", anchor="end"),
        *_grid(axis, y),
        *rows,
        "</svg>\n",
    ]
    return "\n".join(parts)


def rounded(value: float) -> str:
    """Three significant digits, or two below 1."""
    if value >= 100:
        return f"{float(f'{value:.3g}'):,.0f}"
    return f"{value:.1f}" if value >= 10 else f"{value:.2f}"


def _grid(axis: Axis, bottom: float) -> list[str]:
    parts = []
    for power in range(axis.lowest_power, axis.highest_power + 1):
        x = axis.x(2**power)
        parts.append(f'<path class="{"grid" if power else "even"}" d="M{x:.1f} {TOP - 6}V{bottom}"/>')
        parts.append(_text(f"{2**power}" if power >= 0 else f"1/{2**-power}", x, bottom + 16, style="faint", anchor="middle"))
    return parts


def _row(bar: Bar, axis: Axis, y: float) -> str:
    even = axis.x(1)
    end = axis.x(bar.ratio)
    is_faster = bar.ratio >= 1
    baseline = y + BAR_HEIGHT - 3
    ratio = f"{bar.ratio:.1f}" if bar.ratio >= 2 else f"{bar.ratio:.2f}"
    style = "faster" if is_faster else "slower"
    parts = [
        _text(str(bar.clients), CLIENTS_RIGHT, baseline, anchor="end"),
        f'<rect class="{style}" x="{min(even, end):.1f}" y="{y}" width="{abs(end - even):.1f}" height="{BAR_HEIGHT}"/>',
        _text(ratio, end + 5, baseline) if is_faster else _text(ratio, end - 5, baseline, anchor="end"),
        _text(rounded(bar.lode_per_second), LODE_RIGHT, baseline, anchor="end"),
        _text(rounded(bar.minio_per_second), MINIO_RIGHT, baseline, style="faint", anchor="end"),
    ]
    return "".join(parts)


def _text(text: str, x: float, y: float, style: str = "ink", anchor: str = "start") -> str:
    return f'<text class="{style}" x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}">{escape(text)}</text>'
