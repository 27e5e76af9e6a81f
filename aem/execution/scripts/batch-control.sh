# Runs next to the shim on a batch host. Needs reap.sh. Arguments: unit directory, process id of the shim.
#
# Executes the control request in the file `wish` (`NUMBER ACTION SIGNAL`) and acknowledges it by writing NUMBER to
# `heeded`. The script has its own session, so it survives if the batch system kills only the shim, and then kills the
# unsupervised unit. It does the same if the daemon creates `dead`.

dir=$1 shim=$2
find_own_group "$shim"
members= heeded=
trap '' HUP INT TERM
while kill -0 "$shim" && [ ! -e "$dir/dead" ]; do
  if read -r number what signal <"$dir/wish" && [ "$number" != "$heeded" ] && read -r group begun <"$dir/group"; then
    case $what in
      signal) kill -s "$signal" -- "-$group" ;;
      suspend)
        before=none
        while find_processes && [ "$pids" != "$before" ]; do
          kill -s STOP $pids
          before=$pids
          sleep 0.1
        done
        ;;
      resume) find_processes && kill -s CONT $pids ;;
    esac
    heeded=$number
    echo "$number" >"$dir/heeded.new" && mv "$dir/heeded.new" "$dir/heeded"
  fi
  sleep 1
done
read -r group begun <"$dir/group" && find_processes && kill -s KILL $pids
