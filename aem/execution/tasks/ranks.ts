import { constants } from 'node:os'
import { basename } from 'node:path'
import { spansNodes, type UnitOrder } from '../../protocol/index.ts'
import { SAVED_NAME } from '../environment.ts'
import { readProcessFile } from '../metering/index.ts'
import { traceOf } from '../suspension.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import { findProcesses, send } from '../unit-processes.ts'
import { MPI_DAEMONS } from './mpi-variables.ts'
import { unlessGone } from './open-directory.ts'
import { Spool } from './spool.ts'

const LAUNCHERS = /^(srun|mpirun|mpiexec|orterun|prterun)(\.|$)/
const SHELLS = /^(a|ba|c|da|k|tc|z)?sh$/
const RANK_VARIABLE = /^(OMPI_COMM_WORLD_RANK|PMIX_RANK|PMI_RANK)=/
/** The names of scripts/tasks/rank.sh while its rank runs, and after it has exited with 85. */
const WRAPPER = 'roost-rank'
const SAVED_WRAPPER = 'saved-rank'
const REPORTS_BYTES_MAX = 1024 ** 2

interface UnitProcess {
  readonly pid: number
  readonly parentId: number
  readonly name: string
  readonly isLauncher: boolean
  readonly isShell: boolean
  /** Whether it has an MPI rank in its environment. */
  readonly hasRank: boolean
  /** Whether srun started it. */
  readonly isTask: boolean
  /** Whether it is one of the job's own programs, and catches or waits for the signal. */
  readonly isHandler: boolean
}

/**
 * The ranks that mpirun or srun is running in one unit, as /proc shows them now. They get the checkpoint signal
 * directly, because launchers die of some signals and forward others to every node, and a shell without a trap dies too.
 */
export class Ranks {
  readonly #order: UnitOrder
  readonly #signal: NodeJS.Signals
  readonly #processes: readonly UnitProcess[]
  readonly #children: ReadonlyMap<number, readonly UnitProcess[]>
  /** The first process of each rank. */
  readonly #roots: readonly UnitProcess[]
  readonly #tmp: Spool
  readonly #earlierReportBytes: number

  constructor(order: UnitOrder, directory: UnitDirectory, signal: string) {
    this.#order = order
    this.#signal = `SIG${signal}` as NodeJS.Signals
    const pids = new Set(findProcesses(traceOf(directory)).map(({ pid }) => pid))
    this.#processes = [...pids].flatMap((pid) => inspect(pid, this.#signal, directory.peers.directory) ?? [])
    this.#children = Map.groupBy(this.#processes, ({ parentId }) => parentId)
    this.#roots = this.#processes.filter(({ parentId }) => !pids.has(parentId)).flatMap((top) => this.#ranksIn(top))
    this.#tmp = new Spool(directory.tmp)
    this.#earlierReportBytes = unlessGone(() => this.#tmp.stat(SAVED_NAME))?.size ?? 0
  }

  /** The program of a rank that has no handler for the signal, if there is one. */
  get unready(): string | undefined {
    const root = this.#running.find((one) => this.#handlersIn(one).length === 0)
    return root && (this.#treeOf(root).find(({ name }) => name !== WRAPPER) ?? root).name
  }

  /** Signals every rank, or none and returns false. On one node, a script with its own trap takes precedence. */
  signal(): boolean {
    if (this.#roots.length === 0 || this.unready !== undefined) return false
    const inRanks = new Set(this.#roots.flatMap((root) => this.#treeOf(root)))
    if (!spansNodes(this.#order) && this.#processes.some((one) => one.isHandler && !inRanks.has(one))) return false
    for (const { pid } of this.#running.flatMap((root) => this.#handlersIn(root))) send(pid, this.#signal)
    return true
  }

  /** Returns whether all ranks, or a program without any, have since reported in `ROOST_SAVED` or exited with 85. */
  haveSaved(): boolean {
    const reports = unlessGone(() => this.#tmp.read(SAVED_NAME, this.#earlierReportBytes, REPORTS_BYTES_MAX))
    const linesCount = (reports?.toString() ?? '').split('\n').length - 1
    if (this.#roots.length === 0) return linesCount > 0
    const hasExited = ({ pid }: UnitProcess): boolean => readProcessFile(pid, 'comm')?.trim() === SAVED_WRAPPER
    return linesCount >= this.#running.length || this.#running.every(hasExited)
  }

  get #running(): UnitProcess[] {
    return this.#roots.filter(({ name }) => name !== SAVED_WRAPPER)
  }

  #ranksIn(process: UnitProcess, parent?: UnitProcess): UnitProcess[] {
    const isLaunched = process.isTask || (process.hasRank && parent?.isLauncher)
    if (isLaunched && !this.#treeOf(process).some(({ isLauncher }) => isLauncher)) return [process]
    return this.#childrenOf(process).flatMap((child) => this.#ranksIn(child, process))
  }

  /** Returns the outermost handlers. A shell comes last, because its trap would only pass the signal on, or clean up. */
  #handlersIn(process: UnitProcess): UnitProcess[] {
    if (process.isHandler && !process.isShell) return [process]
    const inner = this.#childrenOf(process).flatMap((child) => this.#handlersIn(child))
    return inner.length === 0 && process.isHandler ? [process] : inner
  }

  #treeOf(process: UnitProcess): UnitProcess[] {
    return [process, ...this.#childrenOf(process).flatMap((child) => this.#treeOf(child))]
  }

  #childrenOf({ pid }: UnitProcess): readonly UnitProcess[] {
    return this.#children.get(pid) ?? []
  }
}

function inspect(pid: number, signal: NodeJS.Signals, toolsPath: string): UnitProcess | undefined {
  const status = readProcessFile(pid, 'status')
  if (status === undefined) return undefined
  const field = (name: string): string | undefined => new RegExp(`\\n${name}:.*\\t(\\w+)\\n`).exec(status)?.[1]
  const isIn = (mask: string): boolean =>
    ((BigInt(`0x${field(mask) ?? 0}`) >> BigInt(constants.signals[signal] - 1)) & 1n) === 1n
  const name = readProcessFile(pid, 'comm')?.trim() ?? ''
  const [program = '', ...words] = readProcessFile(pid, 'cmdline')?.split('\0') ?? []
  const env = readProcessFile(pid, 'environ')?.split('\0') ?? []
  const has = (variable: string): boolean => env.some((entry) => entry.startsWith(`${variable}=`))
  const isShell = SHELLS.test(basename(program))
  const isLauncher = LAUNCHERS.test(name) || MPI_DAEMONS.test(program)
  // The shells that set up isolation do not have the job's variables.
  const isTool =
    name === WRAPPER ||
    (isShell && (!has('ROOST_UNIT') || words.slice(0, 2).some((word) => word.startsWith(toolsPath))))
  return {
    pid,
    parentId: Number(field('PPid')),
    name,
    isLauncher,
    isShell,
    hasRank: env.some((entry) => RANK_VARIABLE.test(entry)),
    isTask: has('SLURM_STEP_ID') && env.includes(`SLURM_TASK_PID=${field('NSpid') ?? pid}`),
    // Shells block all signals while they fork.
    isHandler: !isLauncher && !isTool && (isIn('SigCgt') || (!isShell && isIn('SigBlk'))),
  }
}
