# Joins a unit's cgroups, so that the command shares its limits and is killed with it.
#
# Arguments: the cgroup files to write to (one per line), command.

files=$1
shift
while read -r file; do
  [ -z "$file" ] || echo 0 >"$file"
done <<END
$files
END
exec "$@"
