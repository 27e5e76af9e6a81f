# Makes an unpacked image readable by all users and removable by the daemon. Creates the mount points for resolv.conf
# and hosts, which units with network access need.

chmod -R u+rwX,go+rX . || exit
[ -e etc ] || [ -h etc ] || mkdir etc
[ -h etc ] || for file in etc/resolv.conf etc/hosts; do
  [ -f $file ] && [ ! -h $file ] || { rm -rf $file && true >$file; }
done
