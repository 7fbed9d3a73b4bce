- name: Survey the machine
  ansible.builtin.command:
    argv: "{{ ['python3', '-', lode_address] + (lode_disks if inventory_hostname in lode_hosts else []) }}"
    stdin: "{{ lookup('file', 'survey.py') }}"
  register: survey_output
  changed_when: false

- name: Remember the survey
  ansible.builtin.set_fact:
    survey: "{{ survey_output.stdout | from_json }}"

- name: Check the operating system and the address
  ansible.builtin.assert:
    that:
      - survey.system in systems
      - survey.has_address
    fail_msg: >-
      The playbook needs Debian 12 or 13, and a network interface with the address {{ lode_address }}.
      This machine runs {{ survey.system }}, and {{ 'has' if survey.has_address else 'does not have' }} that address.
    quiet: true

- name: Check the version of Ansible
  ansible.builtin.assert:
    that: ansible_version.full is version(systems[survey.system].ansible, '>=')
    fail_msg: >-
      This machine runs {{ survey.system }}, so the control machine needs ansible-core {{ systems[survey.system].ansible }} or later.
      It has {{ ansible_version.full }}.
    quiet: true

# Neither PostgreSQL nor RabbitMQ forms a cluster with the version in another release of Debian.
- name: Check that the services run on one release of Debian
  ansible.builtin.assert:
    that: found | length <= 1
    fail_msg: The machines in lode_services run {{ found | join(' and ') }}. Install the same release on all of them.
    quiet: true
  vars:
    found: "{{ service_surveys | map(attribute='system') | unique | sort }}"
  when: manages_database or manages_broker
  run_once: true

- name: Check that the disks are mounted
  ansible.builtin.assert:
    that: survey.unmounted | length == 0
    fail_msg: Nothing is mounted at {{ survey.unmounted | join(', ') }}. The playbook neither formats nor mounts disks.
    quiet: true

- name: Refuse to take over another installation
  ansible.builtin.assert:
    that: found | length == 0
    fail_msg: >-
      This machine has a store, database or broker that the playbook did not create: {{ found | join(', ') }}.
      Choose another machine, or remove that installation yourself. To use an existing database or broker, set lode_catalog_url
      or lode_broker_url.
    quiet: true
  vars:
    found: >-
      {{ (survey.foreign_lode if inventory_hostname in lode_hosts else [])
         + (survey.foreign_database if inventory_hostname in service_hosts and manages_database else [])
         + (survey.foreign_broker if inventory_hostname in service_hosts and manages_broker else []) }}

# Patroni would start the new version with an empty directory.
- name: Refuse to change the version of PostgreSQL
  ansible.builtin.assert:
    that: survey.database_versions | difference([postgresql_version | string]) | length == 0
    fail_msg: >-
      This machine has a database of PostgreSQL {{ survey.database_versions | join(' and ') }}, but {{ survey.system }} comes with
      version {{ postgresql_version }}. The playbook does not convert it. Return to the former release of Debian, or restore the
      catalog to a database of your own and set lode_catalog_url.
    quiet: true
  when: inventory_hostname in service_hosts and manages_database

- name: Check that the database is complete
  when: manages_database
  run_once: true
  vars:
    has_database: "{{ service_surveys | map(attribute='has_database') is any }}"
  block:
    - name: Refuse to give an existing store an empty catalog
      ansible.builtin.assert:
        that: has_database or surveys | map(attribute='has_objects') is not any
        fail_msg: >-
          The disks belong to a store, but no machine in lode_services has its database. Correct the inventory, or restore the
          catalog to a database of your own and set lode_catalog_url.
        quiet: true

    # Only etcd knows which standby is synchronous. Without it, Patroni could promote one that lacks acknowledged commits.
    - name: Refuse to give an existing database an empty etcd
      ansible.builtin.assert:
        that: not has_database or service_surveys | map(attribute='has_etcd') is any
        fail_msg: PostgreSQL has data, but no machine has etcd's data, which says who may become the primary. Restore etcd first.
        quiet: true

- name: Check that the dead machine does not answer
  ansible.builtin.wait_for:
    host: "{{ lode_dead }}"
    port: "{{ item }}"
    state: stopped
    connect_timeout: 2
    timeout: 5
    msg: "{{ lode_dead }} is not dead: it answers on port {{ item }}. Switch it off first."
  # etcd, PostgreSQL, Lode and RabbitMQ
  loop: [2380, 5432, 9002, 25672]
  # For a machine in the inventory, the survey tells which data it has lost.
  when: lode_dead != '' and lode_dead not in all_addresses
  run_once: true
