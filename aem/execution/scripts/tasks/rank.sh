# shellcheck shell=sh disable=SC2154,SC2086
# Runs a rank of a checkpointed job for Open MPI, which kills all ranks as soon as one exits with an error. A rank that
# exits with 85 therefore lingers as `saved-rank`, while the others finish saving. ../../tasks/ranks.ts knows both names.
#
# Arguments: the command.

if [ "${0##*/}" = roost-rank ]; then
  trap : $_signals
  "$_tools/exec-task" '' "$@"
  _status=$?
  [ $_status = 85 ] || exit $_status
  true >>"$ROOST_SAVED"
  exec "$_tools/saved-rank"
fi
# The daemon removes the file once every sandbox is captured.
while [ -e "$ROOST_SAVED" ] && [ "$_linger_ms" -gt 0 ]; do
  sleep 0.2
  _linger_ms=$((_linger_ms - 200))
done
exit 85
