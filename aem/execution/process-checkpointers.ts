import { spawnSync } from 'node:child_process'
import { findProgram } from './system/index.ts'

/**
 * What writes down the processes of a unit, and lets them go on from that elsewhere, for programs that do not know of it. Each is some lines of shell, in which `$dir` is the place for that, below the
 * sandbox, and `$@` the unit's command.
 */
export interface ProcessCheckpointer {
  /** It is used where these are there, and this succeeds. */
  readonly programs: readonly string[]
  readonly probe?: string
  /** Whether it is of no use to units that are kept apart from the machine. */
  readonly needsRoot?: boolean
  /** A command that runs the one behind it, in which all the rest happens. */
  readonly around?: readonly string[]
  /** Runs the command so that it can be saved. */
  readonly begin: string
  /** Writes all of its processes down, which ends them. */
  readonly save: string
  /** Whether something is written down. */
  readonly isSaved: string
  /** Runs them from there on. */
  readonly goOn: string
  /** Gives them `$signal`, where they are not of the unit's process group. */
  readonly passOn?: string
}

/** Those that are for the program, and that the shells around it live through. */
const SIGNALS = 'HUP INT TERM USR1 USR2'

/** A coordinator of its own for each unit, on a port that it chooses, ended with its last process. */
const DMTCP = '--new-coordinator --coord-port 0 --port-file "$dir/port" --ckptdir "$dir" --tmpdir "$dir" --quiet'

/**
 * CRIU brings processes back under the ids that they had, with files under the paths that these had. So the unit has ids of its own, of which those below
 * 300 stay free for CRIU itself, and sees its sandbox under one path on all nodes. Its streams are opened anew, to be of the mounts that it sees.
 */
const CRIU_SANDBOX = '/run/roost-sandbox'
const CRIU_ENTER = `set -e
mount -t proc proc /proc
mkdir -p ${CRIU_SANDBOX}
mount --bind "$ROOST_SANDBOX" ${CRIU_SANDBOX}
cd "${CRIU_SANDBOX}/$(realpath --relative-to "$ROOST_SANDBOX" .)"
[ "$HOME" != "$ROOST_SANDBOX" ] || HOME=${CRIU_SANDBOX}
export ROOST_SANDBOX=${CRIU_SANDBOX} TMPDIR=${CRIU_SANDBOX}/.criu/tmp
mkdir -p "$TMPDIR"
out=$(readlink /proc/1/fd/1) err=$(readlink /proc/1/fd/2)
exec "$@" </dev/null >>"$out" 2>>"$err"`
/** The first of what is saved. It writes down how the command ended, which CRIU does not tell. */
const CRIU_ROOT = `trap : ${SIGNALS}; echo $$ >"$0/pid"; "$@"; echo $? >"$0/status"`
const CRIU_STATUS = 'exit "$(cat "$dir/status" 2>/dev/null || echo 1)"'
const CRIU = '--images-dir "$dir/images" --manage-cgroups=ignore --file-locks -v1'

/** By their names in job files. */
export const PROCESS_CHECKPOINTERS: Readonly<Record<string, ProcessCheckpointer>> = {
  // https://dmtcp.sourceforge.io, tried with 5.0.
  dmtcp: {
    programs: ['dmtcp_launch', 'dmtcp_command', 'dmtcp_restart'],
    begin: `dmtcp_launch --no-gzip ${DMTCP} "$@"`,
    save: 'rm -f "$dir"/ckpt_*; dmtcp_command --coord-port "$(cat "$dir/port")" --kcheckpoint >/dev/null',
    isSaved: 'ls "$dir"/ckpt_*.dmtcp',
    goOn: `dmtcp_restart ${DMTCP} "$dir"/ckpt_*.dmtcp`,
  },
  // https://criu.org, tried with 4.2.
  criu: {
    programs: ['criu', 'unshare', 'setsid'],
    probe: 'unshare --pid --mount true && criu check',
    needsRoot: true,
    around: ['unshare', '--pid', '--mount', 'sh', '-c', `trap : ${SIGNALS}; sh -c "$0" roost "$@"; exit`, CRIU_ENTER],
    begin: `(trap : ${SIGNALS}
      echo 300 >/proc/sys/kernel/ns_last_pid
      setsid sh -c '${CRIU_ROOT}' "$dir" "$@" &
      while kill -0 $! 2>/dev/null; do wait $! 2>/dev/null; done
      ${CRIU_STATUS})`,
    save: `rm -rf "$dir/images"; mkdir "$dir/images"
      criu dump --tree "$(cat "$dir/pid")" ${CRIU} && readlink /proc/1/fd/1 /proc/1/fd/2 | cut -c2- >"$dir/images/streams"`,
    isSaved: 'test -s "$dir/images/streams"',
    goOn: `(trap '' ${SIGNALS}
      { read -r out; read -r err; } <"$dir/images/streams"
      criu restore ${CRIU} --inherit-fd "fd[1]:$out" --inherit-fd "fd[2]:$err"
      ${CRIU_STATUS})`,
    passOn: 'kill -s "$signal" -- "-$(cat "$dir/pid")"',
  },
}

/** In a sandbox: processes were to be saved, and run on instead. */
export const NOT_SAVED_NAME = '.roost-not-saved'

const PROBE_MS = 10_000

/** Those that are on this machine, and work there. */
export function findProcessCheckpointers(): readonly string[] {
  const works = ({ programs, probe }: ProcessCheckpointer): boolean =>
    programs.every((program) => findProgram(program) !== undefined) &&
    (probe === undefined || spawnSync('sh', ['-c', probe], { stdio: 'ignore', timeout: PROBE_MS }).status === 0)
  return Object.keys(PROCESS_CHECKPOINTERS).filter((name) => works(PROCESS_CHECKPOINTERS[name]!))
}

/**
 * The command of a unit that is saved by one of them. It does what a program does that saves itself: told by URG, which ends nobody who does not know it, it saves, and ends with 85. Other signals
 * are for the program.
 */
export function savableCommand(run: string | readonly string[], name: string): readonly string[] {
  const { around = [], begin, save, isSaved, goOn, passOn = ':' } = PROCESS_CHECKPOINTERS[name]!
  const text = `
dir=$ROOST_SANDBOX/.${name}
mkdir -p "$dir"
asked= interrupted=
pass_on() { interrupted=yes signal=$1; ${passOn}; }
for signal in ${SIGNALS}; do trap "pass_on $signal" "$signal"; done
trap 'interrupted=yes asked=yes; ${save} || touch "$ROOST_SANDBOX/${NOT_SAVED_NAME}"' URG
if ${isSaved} >/dev/null 2>&1; then ${goOn} & else ${begin} & fi
program=$!
while wait "$program"; status=$?; [ "$interrupted" ]; do interrupted=; done
[ "$asked" ] && ${isSaved} >/dev/null 2>&1 && exit 85
exit $status`
  return [...around, 'sh', '-c', text, 'roost', ...(typeof run === 'string' ? ['sh', '-c', run] : run)]
}
