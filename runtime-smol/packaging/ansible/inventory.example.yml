# Copy this file to a directory of your own. The playbook puts the store's secrets into the directory `secrets` beside it.
# roles/common/defaults/main.yml explains all settings.
all:
  vars:
    ansible_host: "{{ lode_address }}"
    ansible_user: root
    lode_package: "{{ inventory_dir }}/lode_0.2.0_amd64.deb"
    lode_disks: [/mnt/d1, /mnt/d2]
  children:
    # The machines that store objects and answer clients: three or more.
    lode:
      hosts:
        lode1: {lode_address: 10.0.0.11}
        lode2: {lode_address: 10.0.0.12}
        lode3: {lode_address: 10.0.0.13}
    # The machines that run etcd, PostgreSQL and RabbitMQ: three, or five to survive the loss of two.
    lode_services:
      hosts:
        lode1:
        lode2:
        lode3:
