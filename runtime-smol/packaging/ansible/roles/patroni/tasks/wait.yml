- name: Wait until all standbys follow the primary, one of them synchronously
  ansible.builtin.uri:
    url: https://{{ lode_address }}:8008/cluster
    ca_path: "{{ ca_file }}"
    client_cert: /etc/lode/postgres.pem
    use_proxy: false
  register: patroni_cluster
  until:
    - service_hosts | difference(patroni_working) | length == 0
    - "['leader', 'sync_standby'] is subset(patroni_members | map(attribute='role') | list)"
  retries: "{{ attempts }}"
  delay: 2

# A restart can change the primary, so the other machines must learn its name too.
- name: Remember the primary
  ansible.builtin.set_fact:
    database_primary: "{{ (patroni_members | selectattr('role', 'eq', 'leader') | first).name }}"
  delegate_to: "{{ item }}"
  delegate_facts: true
  loop: "{{ service_hosts }}"
