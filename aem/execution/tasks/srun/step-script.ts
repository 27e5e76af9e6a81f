import { posix } from 'node:path'
import { slurmSeconds } from '../../../description/index.ts'
import { quoted } from '../../system/index.ts'
import type { HiddenSecrets } from '../hidden-secrets.ts'
import { exportsOf } from '../shell-text.ts'
import type { Environment } from '../tool-call.ts'
import type { Share } from './layout.ts'
import { usageError } from '../../../slurm/index.ts'
import { countOf } from './step.ts'
import {
  changedVariables,
  exportedVariables,
  gpusOfTask,
  nodeVariables,
  stepRendezvous,
  stepVariables,
  type PlacedStep,
} from './task-environment.ts'
import { TaskStreams } from './task-streams.ts'

/** The unit in which srun was called. */
interface Origin {
  readonly index: number
  readonly initialEnv: Environment
  readonly secrets: HiddenSecrets
  /** The unit's own directories, with the variable that names each one on every node. */
  readonly directories: ReadonlyMap<string, string>
  readonly graceS: number
}

/** How much of srun's stdin is stored for several tasks, or for tasks on other nodes. */
const SHARED_INPUT_BYTES_MAX = 1024 ** 3

/** Writes the shell scripts that run a step, using the functions in scripts/tasks/step.sh. */
export class StepScripts {
  readonly #step: PlacedStep
  readonly #origin: Origin
  readonly #streams: TaskStreams
  readonly #sharesInput: boolean
  /** The shares that the daemons must start. mpirun starts its ranks itself. */
  readonly remoteShares: readonly Share[]

  constructor(step: PlacedStep, origin: Origin) {
    this.#step = step
    this.#origin = origin
    this.#streams = new TaskStreams(step, this.#quote)
    const shares = step.kind === 'ranks' ? [] : step.shares
    this.remoteShares = shares.filter(({ node }) => node !== origin.index)
    const readers = shares.flatMap(({ node, ranks }) =>
      ranks.filter((rank) => this.#streams.readsInput(rank)).map(() => node),
    )
    this.#sharesInput = readers.length > 1 || readers.some((node) => node !== origin.index)
  }

  /** Returns the script for srun itself, which starts the local tasks and waits for all tasks. */
  main(): string {
    const { shares, kind } = this.#step
    const share = shares.find(({ node }) => node === this.#origin.index)
    const local = kind === 'ranks' ? this.#mpirun() : share && this.#tasksOf(share)
    const remote = this.remoteShares.map(({ node }) => node)
    const copy = this.#streams.isLineBuffered ? 'copy_lines' : 'cat'
    return [
      ...this.#enterStep(),
      ...this.#streams.prepare('step'),
      shellFunction('redirect_step', this.#streams.redirect('step')),
      shellFunction('exec_with_functions', ['exec "$@"']),
      'begin_step',
      ...this.#stopRules(),
      ...(this.#sharesInput ? [`in_background share_input ${SHARED_INPUT_BYTES_MAX}`] : []),
      ...(local ? [shellFunction('run_here', local), 'in_background serve_node run_here'] : []),
      ...remote.map((node) => `in_background serve_node relay_node ${node} ${copy}`),
      `await_nodes ${remote.length + (local ? 1 : 0)}`,
      `end_step ${remote.join(' ')}`,
    ].join('\n')
  }

  /** Returns the script that starts the tasks on another node. */
  remote(share: Share): string {
    const { env, umask } = this.#step.call
    const functions = [...env].filter(([name]) => name.startsWith('BASH_FUNC_')).map((entry) => quoted(entry.join('=')))
    return [
      `umask ${quoted(umask)}`,
      exportsOf(changedVariables(this.#origin.initialEnv, env), this.#quote),
      ...this.#enterStep(),
      shellFunction('exec_with_functions', [`exec env ${functions.join(' ')} "$@"`]),
      ...this.#tasksOf(share),
    ].join('\n')
  }

  #enterStep(): string[] {
    const { call, options } = this.#step
    const directory = this.#quote(posix.resolve(call.cwd, options.get('chdir') ?? '.'))
    const complaint = `echo "srun: error: $SLURMD_NODENAME has no directory" ${directory} >&2`
    return [
      exportsOf({ ...exportedVariables(this.#step), ...stepVariables(this.#step) }, this.#quote),
      '[ -z "$SLURM_JOB_GPUS" ] || export SLURM_STEP_GPUS="$SLURM_JOB_GPUS"',
      `cd ${directory} 2>/dev/null || { ${complaint}; exit 1; }`,
    ]
  }

  #enterNode(share: Share): string {
    return exportsOf({ ...nodeVariables(this.#step, share), ...stepRendezvous(this.#step, share) }, this.#quote)
  }

  #stopRules(): string[] {
    const { options } = this.#step
    const { graceS } = this.#origin
    const limitS = slurmSeconds(options.get('time') ?? '0')
    if (limitS === undefined) throw usageError('--time: expected a time such as 90 (minutes) or 1:30:00')
    const killsOnFailure = !/^(0|off|no)$/.test(options.get('kill-on-bad-exit') ?? '0')
    return [
      `_kill_after=${killsOnFailure ? graceS : ''} _wait=${countOf(options.get('wait'), '--wait', 0) || ''}`,
      ...(limitS > 0 ? [`in_background stop_after ${limitS} ${graceS} 'the step has reached its time limit'`] : []),
    ]
  }

  #tasksOf(share: Share): string[] {
    const { command, options } = this.#step
    const starts = share.ranks.map((rank, localId) => {
      const input = this.#streams.readsInput(rank) ? (this.#sharesInput ? 'read_shared_input' : 'exec <&9') : ':'
      return `(${this.#enterTask(share, localId)}; ${input}; start_task "$@") || echo failed >&8 &`
    })
    return [
      this.#enterNode(share),
      ...this.#prepareTaskFiles(share),
      options.has('pty') ? '_detach=' : 'find_detach',
      shellFunction('start_task', ['exec 9<&-', ...this.#streams.connectTask(), 'run_task "$@"']),
      `set -- ${command.map(this.#quote).join(' ')}`,
      ...starts,
      'wait',
    ]
  }

  #prepareTaskFiles({ ranks }: Share): string[] {
    return this.#streams.prepare('task').map((line) => `for SLURM_PROCID in ${ranks.join(' ')}; do ${line}; done`)
  }

  #enterTask(share: Share, localId: number): string {
    const rank = share.ranks[localId] ?? 0
    const gpus = gpusOfTask(this.#step, share, localId)
    const program = this.#step.programs?.[rank]
    return [
      `export SLURM_PROCID=${rank} SLURM_LOCALID=${localId}`,
      ...(gpus ? [`select_gpus ${gpus.map((position) => position + 1).join(',')}`] : []),
      ...(program ? [`set -- ${program.map(this.#quote).join(' ')} "$@"`] : []),
    ].join('; ')
  }

  /** Starts the tasks as one MPI world. mpirun sees the step as its allocation, and each rank turns into its task. */
  #mpirun(): string[] {
    const { shares, demand, command } = this.#step
    const nodes = shares.map((share) => shellFunction(`node${share.node}`, [this.#enterNode(share)]))
    const cases = shares.flatMap((share) =>
      share.ranks.map((rank, localId) => `${rank}) node${share.node}; ${this.#enterTask(share, localId)} ;;`),
    )
    const task = [
      '. "$ROOST_TOOLS/library.sh"',
      'unset ROOST_MPI_TASK',
      ...this.#enterStep(),
      ...nodes,
      `set -- ${command.map(this.#quote).join(' ')}`,
      'case ${OMPI_COMM_WORLD_RANK:-${PMIX_RANK:-$PMI_RANK}} in',
      ...cases,
      'esac',
      ...this.#streams.connectTask(),
      `exec "$_tools/exec-task" '' "$@"`,
    ]
    return [
      ...nodes,
      ...shares.map((share) => `(${[`node${share.node}`, ...this.#prepareTaskFiles(share)].join('; ')}) || exit`),
      `export ROOST_MPI_TASK=${quoted(task.join('\n'))}`,
      'export SLURM_NODELIST="$SLURM_STEP_NODELIST" SLURM_JOB_NODELIST="$SLURM_STEP_NODELIST"',
      'export SLURM_TASKS_PER_NODE="$SLURM_STEP_TASKS_PER_NODE"',
      this.#streams.readsInput(0) ? 'exec <&9 9<&-' : 'exec 9<&-',
      'find_detach',
      `run_task mpirun -n ${demand.tasksCount} $_shell -c 'eval "$ROOST_MPI_TASK"'`,
    ]
  }

  /** Quotes text as one shell word in which this unit's directories become those of the unit that runs the script. */
  readonly #quote = (text: string): string => {
    for (const [path, variable] of this.#origin.directories) {
      const pieces = splitAtDirectory(text, path)
      if (pieces.length > 1) return pieces.map(this.#quote).join(`"$${variable}"`)
    }
    return this.#origin.secrets.quote(text)
  }
}

/** Splits text where it names a directory. A path as short as `/data` can also be a part of other paths. */
function splitAtDirectory(text: string, path: string): string[] {
  if (!text.includes(path)) return [text]
  const literal = path.replaceAll(/[$()*+.?[\\\]^{|}]/g, '\\$&')
  return text.split(new RegExp(String.raw`(?<=^|[^\w.]|(?:^|\W)-[A-Za-z]+)${literal}(?![\w.-])`))
}

function shellFunction(name: string, lines: readonly string[]): string {
  return `${name}() {\n${lines.join('\n') || ':'}\n}`
}
