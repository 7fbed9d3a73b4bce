# Alert rules for Prometheus. They need only the metrics of `lode server` or of API servers.
# All servers of a store report the same disks and buckets, so those rules give one alert for each job.
groups:
  - name: lode
    rules:
      - alert: LodeDown
        expr: up{job=~"lode.*"} == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          description: The server is down, or Prometheus uses a wrong access key. The Targets page in Prometheus shows which.

      - alert: LodeTakesNoWrites
        expr: lode_ready == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot store objects"
          description: Its /readyz and `lode status` show why.

      - alert: LodeCatalogDown
        expr: lode_catalog_up == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The catalog does not answer {{ $labels.instance }}"
          description: Reads and writes get 503. `lode status` and the server's log have the reason.

      - alert: LodeCatalogStale
        expr: lode_catalog_stale == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The catalog of {{ $labels.instance }} is older than the data"
          description: "`lode status` shows how to recover it. See also backup.md in the manual."

      - alert: LodeCatalogCopiesMissing
        # A store with fewer disks than wanted copies has no remedy, and reports no problem.
        expr: max by (job) (lode_catalog_copies_wanted - lode_catalog_copies) > 0 and on (job) lode_verdict{cause="catalog_copies"}
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The catalog lacks {{ $value }} of its copies"
          description: A new copy is still being filled, or no disk can take one. `lode status` shows what to do.

      - alert: LodeCatalogStandbyMissing
        # Lode does not know how many standbys there should be, so this takes the most that stayed for ten minutes in the last week.
        expr: >-
          max by (job) (max_over_time(min_over_time(lode_catalog_standbys[10m])[7d:10m]))
          - max by (job) (lode_catalog_standbys) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "PostgreSQL's primary has lost {{ $value }} of its standbys"
          description: "`lode status` lists those that are left. Start the missing standby soon; if it falls too far behind, it needs a new copy of the database."

      - alert: LodeDiskDead
        expr: min by (job, server, folder) (lode_disk_up) == 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk {{ $labels.server }} {{ $labels.folder }} has failed or is missing"
          description: Reconnect or replace it. `lode status` shows the remaining fault tolerance.

      - alert: LodeDiskFull
        expr: max by (job, server, folder) (lode_disk_full) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The disk {{ $labels.server }} {{ $labels.folder }} is full"
          description: It accepts no new objects. `lode status` shows whether it lacks space or inodes, and what to do.

      - alert: LodeDiskAlmostFull
        expr: min by (job, server, folder) (lode_disk_free_bytes / lode_disk_total_bytes) < 0.1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The disk {{ $labels.server }} {{ $labels.folder }} has {{ $value | humanizePercentage }} free"
          description: Delete objects, or add a disk.

      - alert: LodeObjectsUnavailable
        expr: max by (job) (lode_blobs_without_copy) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} blobs cannot be read from the working disks"
          description: Reconnect the disks that `lode status` shows as gone. Do not wipe them. `lode unreadable` lists the objects.

      - alert: LodeEncryptionKeyMissing
        expr: lode_verdict{cause="encryption_key_missing"} == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} lacks an encryption key that the store needs"
          description: Do not discard any encryption key. `lode status` shows what to do.

      - alert: LodeCertificateExpires
        expr: lode_tls_certificate_expiring == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A TLS certificate of {{ $labels.instance }} expires soon, or has expired"
          description: Renew it. That server's log names the file.

      - alert: LodeCopiesMissing
        expr: max by (job) (lode_blobs_short) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} blobs have too few copies or shards"
          description: Repairs are slow, or have no disk to copy to. `lode status` shows their progress.

      - alert: LodeNoSpareShard
        expr: max by (job) (lode_coded_blobs_without_spare) > 0
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} blobs become unreadable if another shard is lost"
          description: Reconnect or replace the disks that `lode status` shows as gone.

      - alert: LodeTooFewDisks
        # A disk that has failed also leaves blobs without room, but calls for another remedy.
        expr: max by (job) (lode_blobs_lacking_room) > 0 and on (job) lode_verdict{cause="too_few_disks"}
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} blobs cannot be repaired, converted or drained"
          description: All disks work, but too few have room. `lode status` shows what to do.

      - alert: LodeBusDown
        expr: max by (job) (lode_verdict{cause="bus"}) == 1
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: A server cannot use the message broker
          description: Requests continue over HTTP, but no server can join. `lode status` shows why.

      - alert: LodeUndoShortening
        expr: max by (job) (lode_verdict{cause="undo_shortening"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: An undo window is about to be shortened or turned off
          description: Kept versions outside the new window will be erased permanently. If no administrator requested this, an access key may be stolen. `lode status` shows how to cancel it.

      - alert: LodeTargetDown
        expr: max by (job, target) (lode_target_failing) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The target {{ $labels.target }} is not accepting events"
          description: Events are queued until the target's queue is full. `lode target list` shows the last error.

      - alert: LodeEventsMissed
        expr: max by (job, target) (lode_target_gap) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "The target {{ $labels.target }} may have missed events"
          description: "`lode status` shows since when, and what to do."

      - alert: LodeReplicaBehind
        expr: max by (job, bucket, target) (lode_replica_lag_seconds) > 900
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.target }} is {{ $value | humanizeDuration }} behind the bucket {{ $labels.bucket }}"
          description: A disaster here would lose the changes since then. `lode replicate list` shows progress and errors.

      - alert: LodeReplicaFailing
        expr: max by (job, bucket, target) (lode_replica_failing + lode_replica_failed_keys) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "Changes of the bucket {{ $labels.bucket }} do not reach {{ $labels.target }}"
          description: "`lode replicate list` shows why."

      # The other causes have rules above.
      - alert: LodeNeedsAttention
        expr: >-
          max by (job, cause) (lode_verdict{level!="notice",
          cause!~"encryption_key_missing|certificate_expires|bus|target_down|events_missed|replica_(behind|failing)|writes_refused|catalog_(down|stale|copies)|disk_(failed|hangs|missing|unreachable|full)|undo_shortening|little_space|objects_unreadable"}) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The store reports {{ $labels.cause }}"
          description: "`lode status` and the console show what to do."

      - alert: LodeRequestsFail
        expr: >-
          sum by (job, instance) (rate(lode_api_requests_total{status=~"5..", status!="501"}[5m]))
          / sum by (job, instance) (rate(lode_api_requests_total[5m])) > 0.05
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} fails {{ $value | humanizePercentage }} of its requests"
          description: The server's log has the reasons.

      - alert: LodeBucketAlmostAtQuota
        expr: max by (job, bucket) (lode_bucket_size_bytes / lode_bucket_quota_bytes) > 0.9
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The bucket {{ $labels.bucket }} has used {{ $value | humanizePercentage }} of its quota"
          description: Delete objects or old versions, or raise the quota with `lode bucket`.
