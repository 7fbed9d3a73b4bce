manages_database: "{{ lode_catalog_url == '' }}"
manages_broker: "{{ lode_broker_url == '' }}"

lode_hosts: "{{ groups['lode'] | default([]) }}"
service_hosts: "{{ groups['lode_services'] | default([]) }}"
all_hosts: "{{ (lode_hosts + service_hosts) | unique }}"
lode_addresses: "{{ lode_hosts | map('extract', hostvars, 'lode_address') | list }}"
# Sorted, so that another order in the inventory restarts nothing.
service_addresses: "{{ service_hosts | map('extract', hostvars, 'lode_address') | sort }}"
all_addresses: "{{ all_hosts | map('extract', hostvars, 'lode_address') | list }}"

# What the role `preflight` has found on each machine, before this run changed anything.
surveys: "{{ all_hosts | map('extract', hostvars, 'survey') | list }}"
service_surveys: "{{ service_hosts | map('extract', hostvars, 'survey') | list }}"

# Tasks that wait try every two seconds.
attempts: "{{ (lode_wait_seconds | int) // 2 }}"

# The supported systems, with the PostgreSQL that each has, and the oldest ansible-core that works with its Python.
systems:
  debian 12: {postgresql: "15", ansible: "2.14"}
  debian 13: {postgresql: "17", ansible: "2.18"}
postgresql_version: "{{ systems[survey.system].postgresql }}"
ca_file: /etc/lode/ca.crt
