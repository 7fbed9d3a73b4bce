# The settings that Patroni keeps in etcd. Each run restores them.
patroni_settings:
  # A primary that cannot reach etcd must step down before its lease expires: loop_wait + 2 * retry_timeout <= ttl.
  # Patroni's manual allows no ttl below 20.
  ttl: 20
  loop_wait: 2
  retry_timeout: 8
  # Each commit is on two machines, only the synchronous standby may take over, and without a standby nothing commits.
  synchronous_mode: true
  synchronous_mode_strict: true
  postgresql:
    # The replication slot of a standby whose PostgreSQL cannot start would keep the log until the primary's disk is full.
    use_slots: false
    # A former primary drops the commits that it never acknowledged, and becomes a standby. If that fails, its data stays.
    use_pg_rewind: true
    remove_data_directory_on_rewind_failure: false
    remove_data_directory_on_diverged_timelines: false
    parameters: "{{ patroni_parameters | combine(lode_postgresql_parameters, patroni_durability) }}"

patroni_parameters:
  # Enough for twenty machines with 16 connections each.
  max_connections: 400
  # Commits wait for a silent standby until this timeout lets Patroni choose the other one.
  wal_sender_timeout: 10s
  wal_receiver_timeout: 10s
  # After a failover, commits wait until the remaining standby has connected to the new primary.
  wal_retrieve_retry_interval: 1s
  # A standby that was away can catch up only from this reserve.
  wal_keep_size: 4GB

patroni_durability:
  fsync: "on"
  full_page_writes: "on"
  synchronous_commit: "on"

patroni_launcher: /usr/local/lib/lode_guarded_patroni.py

patroni_members: "{{ patroni_cluster.json.members | default([]) }}"
# Patroni 3 calls a working standby `running`, and Patroni 4 `streaming`.
patroni_running: "{{ patroni_members | selectattr('state', 'in', ['running', 'streaming']) | list }}"
patroni_leaders: "{{ patroni_running | selectattr('role', 'eq', 'leader') | list }}"
# A standby also runs if it has missed more than wal_keep_size. It can then never take over as the synchronous one.
patroni_followers: >-
  {{ patroni_running | selectattr('lag', 'defined') | selectattr('lag', 'number') | selectattr('lag', 'lt', 1024 ** 3) | list }}
patroni_working: "{{ (patroni_leaders + patroni_followers) | map(attribute='name') | list }}"
