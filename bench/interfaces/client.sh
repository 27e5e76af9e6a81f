#!/bin/bash
# The work of ../interfaces.ts over plain HTTP. `put-each` and `get-each` take a request for each file of a folder.
set -euo pipefail
api() { curl -sS --no-progress-meter --fail --fail-early --unix-socket "$ROOST_API_SOCKET" "$@"; }
# Reads one URL with its options from each line, and sends 16 requests at a time.
many() { tr ' ' '\n' | api --parallel --parallel-max 16 --config -; }
names() { grep -o '"names":\[[^]]*' | cut -c10- | tr -d '"' | tr , '\n'; }
root=http://roost/v1 volume=http://roost/v1/xfs/volumes/bench files=http://roost/v1/xfs/files/bench
list() {
  for directory in $(api "$volume/names?path=/$1" | names); do
    api "$volume/names?path=/$1/$directory" | names | sed "s,^,$directory/,"
  done
}

case $1 in
  run)
    job="{\"run\": \"$2\", \"stage\": {\"here\": true}${3:+, \"array\": \"$3\"}}"
    id=$(api $root/jobs -d "{\"directory\": \"$PWD\", \"job\": $job}" | cut -d'"' -f4)
    api "$root/jobs/$id/wait"
    api "$root/jobs/$id/download" -d '{}'
    ;;
  ps) api $root/jobs | grep -o '"state":"held"' ;;
  put) if [ -d "$2" ]; then
    api $root/volumes/upload -d "{\"from\": \"$PWD/$2\", \"to\": \"bench:/$2\"}"
  else api "$files/$2" -T "$2"; fi ;;
  get) if [ -d "$2" ]; then
    api $root/volumes/download -d "{\"from\": \"bench:/$2\", \"to\": \"$PWD/copy\"}"
  else api "$files/$2" -o copy; fi ;;
  put-each)
    find "$2" -type d -printf '{"type": "make-directory", "path": "/%p"}\n' | paste -sd, |
      sed 's/.*/{"changes": [&]}/' | api $volume/batches -H content-type:application/json -d @-
    find "$2" -type f -printf "url=$files/%p upload-file=%p\n" | many
    ;;
  get-each) list "$2" | sed "s,.*,url=$files/$2/& output=copy/& create-dirs," | many ;;
  list) list "$2" ;;
  remove) until [[ ${reply-} = *'"isDone":true'* ]]; do
    reply=$(api $volume/removals -H content-type:application/json -d "{\"path\": \"/$2\"}")
  done ;;
esac
