import { spawnSync } from 'node:child_process'
import { findProgram } from './system/index.ts'
import { argumentsOf } from './command-line.ts'

/**
 * A tool that checkpoints and restores unmodified programs. Commands are shell fragments, in which `$dir` is the
 * checkpoint directory in the sandbox and `$@` is the unit's command.
 */
interface ProcessCheckpointer {
  /** The tool is available if these programs exist and `probe` succeeds. */
  readonly programs: readonly string[]
  readonly probe?: string
  /** True if the tool cannot be used for confined units. */
  readonly needsRoot?: boolean
  /** A command prefix that wraps all other steps. */
  readonly around?: readonly string[]
  /** Starts the command under the tool. */
  readonly begin: string
  /** Checkpoints all processes and ends them. */
  readonly save: string
  /** Succeeds if a checkpoint exists. */
  readonly isSaved: string
  /** Restores the processes from the checkpoint. */
  readonly restore: string
  /** Forwards `$signal` to processes outside the unit's process group. */
  readonly forwardSignal?: string
}

/** Signals meant for the program, which the wrapping shells must survive. */
const SIGNALS = 'HUP INT TERM USR1 USR2'

/** Gives each unit its own coordinator on a free port, which exits with the last process. */
const DMTCP = '--new-coordinator --coord-port 0 --port-file "$dir/port" --ckptdir "$dir" --tmpdir "$dir" --quiet'

/**
 * The sandbox's path on every node, because CRIU restores the original paths and process ids. For the same reason the
 * unit gets a PID namespace, with ids below 300 left for CRIU. Its streams are reopened to belong to its own mounts.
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
/** The root of the checkpointed process tree. Records the exit status, which CRIU does not report. */
const CRIU_ROOT = `trap : ${SIGNALS}; echo $$ >"$0/pid"; "$@"; echo $? >"$0/status"`
const CRIU_STATUS = 'exit "$(cat "$dir/status" 2>/dev/null || echo 1)"'
const CRIU = '--images-dir "$dir/images" --manage-cgroups=ignore --file-locks -v1'

/** The supported tools, by their names in job files. */
export const PROCESS_CHECKPOINTERS: Readonly<Record<string, ProcessCheckpointer>> = {
  // https://dmtcp.sourceforge.io, tested with 5.0.
  dmtcp: {
    programs: ['dmtcp_launch', 'dmtcp_command', 'dmtcp_restart'],
    begin: `dmtcp_launch --no-gzip ${DMTCP} "$@"`,
    save: 'rm -f "$dir"/ckpt_*; dmtcp_command --coord-port "$(cat "$dir/port")" --kcheckpoint >/dev/null',
    isSaved: 'ls "$dir"/ckpt_*.dmtcp',
    restore: `dmtcp_restart ${DMTCP} "$dir"/ckpt_*.dmtcp`,
  },
  // https://criu.org, tested with 4.2.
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
    restore: `(trap '' ${SIGNALS}
      { read -r out; read -r err; } <"$dir/images/streams"
      criu restore ${CRIU} --inherit-fd "fd[1]:$out" --inherit-fd "fd[2]:$err"
      ${CRIU_STATUS})`,
    forwardSignal: 'kill -s "$signal" -- "-$(cat "$dir/pid")"',
  },
}

/** A marker file in the sandbox: the checkpoint failed and the processes are still running. */
export const NOT_SAVED_NAME = '.roost-not-saved'

const PROBE_MS = 10_000

/** Returns the names of the tools that work on this machine. */
export function findProcessCheckpointers(): readonly string[] {
  const works = ({ programs, probe }: ProcessCheckpointer): boolean =>
    programs.every((program) => findProgram(program) !== undefined) &&
    (probe === undefined || spawnSync('sh', ['-c', probe], { stdio: 'ignore', timeout: PROBE_MS }).status === 0)
  return Object.keys(PROCESS_CHECKPOINTERS).filter((name) => works(PROCESS_CHECKPOINTERS[name]!))
}

/**
 * Wraps a command so that it behaves like a self-checkpointing program: on SIGURG, which is ignored by default, it
 * saves its state and exits with 85. Other signals go to the program.
 */
export function savableCommand(run: string | readonly string[], name: string): readonly string[] {
  const { around = [], begin, save, isSaved, restore, forwardSignal = ':' } = PROCESS_CHECKPOINTERS[name]!
  const text = `
dir=$ROOST_SANDBOX/.${name}
mkdir -p "$dir"
asked= interrupted=
pass_on() { interrupted=yes signal=$1; ${forwardSignal}; }
for signal in ${SIGNALS}; do trap "pass_on $signal" "$signal"; done
trap 'interrupted=yes asked=yes; ${save} || touch "$ROOST_SANDBOX/${NOT_SAVED_NAME}"' URG
if ${isSaved} >/dev/null 2>&1; then ${restore} & else ${begin} & fi
program=$!
while wait "$program"; status=$?; [ "$interrupted" ]; do interrupted=; done
[ "$asked" ] && ${isSaved} >/dev/null 2>&1 && exit 85
exit $status`
  return [...around, 'sh', '-c', text, 'roost', ...argumentsOf(run)]
}
