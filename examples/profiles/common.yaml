# Every enrolled machine. Try it with `roost fleet plan examples/profiles`.
packages: [htop, chrony]

files:
  /etc/chrony/conf.d/lab.conf:
    mode: 0644
    content: |
      server ntp.example.org iburst

services:
  chrony:
    watch: [/etc/chrony/conf.d/lab.conf]

values:
  nfs:
    server: files-1
    export: /data
