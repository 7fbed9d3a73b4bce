"""web.md"""

from pages import steps
from terminal import TerminalTest

PAGE = "web.md"


class Web(TerminalTest):
    def test_website(self):
        start, create, upload, check = steps(PAGE, "Host a static website")
        self.start_store(start)
        self.type(create, upload)
        self.retry(check)
        self.assertRegex(self.type("curl -si http://www.example.org.localhost:8080/missing"), r"(?s) 404 .*text/html.*<h1>Not found")

    def test_presigned_url_and_cors(self):
        self.start_store()
        self.type(*steps(PAGE, "Share an object with a presigned URL"))
        rule, preflight = steps(PAGE, "Allow cross-origin requests")
        self.assertNotIn("Access-Control-Allow-Origin", self.type(preflight.commands))
        self.type(rule)
        self.retry(preflight)
