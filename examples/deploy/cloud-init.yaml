#cloud-config
# Adds a Debian or Ubuntu machine to a grid. Replace the ticket and the package's URL.
# Programs on the machine can read its user data, so use a short-lived ticket: `roost invite --role node --ttl 1h`.
packages: [bubblewrap, ca-certificates, curl, perl]
write_files:
  - path: /root/roost-ticket
    permissions: '0600'
    content: roost1-...
runcmd:
  - set -e
  - curl --fail --location --retry 5 --output /root/roost.deb https://files.example.org/roost.deb
  - dpkg --install /root/roost.deb
  - id roost || useradd --system --create-home --home-dir /var/lib/roost roost
  - roost service setup --yes
  - runuser --login roost --command 'roost join --ticket-file -' </root/roost-ticket
  - roost service install --run-as roost
  - rm /root/roost-ticket /root/roost.deb
