# Installs or upgrades roost on the Debian or Ubuntu hosts of the group `roost`, and adds them to a grid.
# See docs/install.md. A repeated run changes nothing, even if the ticket has expired.
- name: Run roost
  hosts: roost
  become: true
  gather_facts: false
  # One host at a time, so that every replica group keeps its majority during an upgrade.
  serial: 1
  tasks:
    - name: Copy the package
      ansible.builtin.copy:
        src: '{{ roost_package }}'
        dest: /var/cache/roost.deb
        mode: '0644'

    - name: Install the tools that isolate jobs
      ansible.builtin.apt:
        name: [bubblewrap, perl]

    - name: Install the package, which restarts an existing service
      ansible.builtin.apt:
        deb: /var/cache/roost.deb

    - name: Create the account
      ansible.builtin.user:
        name: roost
        system: true
        home: /var/lib/roost

    - name: Set up AppArmor, needrestart and NetworkManager, if the machine has them
      ansible.builtin.command: roost service setup --json --yes
      register: prepared
      changed_when: prepared.rc == 0 and (prepared.stdout | from_json).isChanged

    - name: Join the grid
      ansible.builtin.command:
        cmd: runuser --login roost --command 'roost join --json --ticket-file -'
        stdin: "{{ lookup('env', 'ROOST_TICKET') }}"
      register: joined
      changed_when: joined.rc == 0 and not (joined.stdout | from_json).wasRunning
      failed_when: false
      no_log: true

    - name: Report a failed join without showing the ticket
      ansible.builtin.fail:
        msg: '{{ joined.stderr }}'
      when: joined.rc != 0

    - name: Install the service
      ansible.builtin.command: roost service install --json --run-as roost
      register: service
      changed_when: service.rc == 0 and (service.stdout | from_json).isChanged
