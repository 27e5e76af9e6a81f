# shellcheck shell=sh
# Prints what a job finds, as NAME=VALUE lines. A value is empty if its test fails.
#
# Arguments: a host name to resolve, and the MiB to write to /dev/shm.

echo "uid=$(id -u)"
echo "user=$(getent passwd "$(id -u)" | cut -d: -f1)"
echo "variable=$USER"
echo "address=$(timeout 15 getent ahosts "$1" | sed 's/ .*//; q')"
echo "files=$(sed -n 's/^Max open files *\([^ ]*\).*/\1/p' /proc/self/limits)"
if file=$(mktemp /dev/shm/roost-XXXXXX); then
  dd if=/dev/zero of="$file" bs=1M count="$2" 2>/dev/null && echo "shared=$(df -k --output=size /dev/shm | tail -n 1)"
  rm "$file"
fi
echo done=yes
