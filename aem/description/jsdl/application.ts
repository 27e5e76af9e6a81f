import type { Draft } from '../draft.ts'
import type { Processes } from '../mpi.ts'
import { prepareStreams, quote, redirections, shellWord, type Streams, type Template } from '../shell.ts'
import type { Files } from './files.ts'
import { child, countIn, GRIDSAM_MPI, hasFlag, HPC, IGNORE, POSIX, readChildren, SPMD } from './names.ts'
import type { Sweep } from './sweep.ts'
import type { Element } from './xml.ts'

export interface ApplicationContext {
  readonly draft: Draft
  readonly sweep: Sweep
  readonly files: Files
}

/** An application's shell command and the commands that must precede it. */
export interface Application {
  readonly before: readonly string[]
  readonly command: string
  /** Set for a parallel application. */
  readonly processes?: Processes
}

/** Per-process limits set with `ulimit`: the option letter and the size of its unit. */
const SHELL_LIMITS: Readonly<Record<string, readonly [letter: string, unit: number]>> = {
  CPUTimeLimit: ['t', 1],
  CoreDumpLimit: ['c', 512],
  DataSegmentLimit: ['d', 1024],
  FileSizeLimit: ['f', 512],
  LockedMemoryLimit: ['l', 1024],
  OpenDescriptorsLimit: ['n', 1],
  StackSizeLimit: ['s', 1024],
  VirtualMemoryLimit: ['v', 1024],
}

const APPLICATIONS: Readonly<Record<string, string>> = {
  POSIXApplication: POSIX,
  HPCProfileApplication: HPC,
  SPMDApplication: SPMD,
  MPIApplication: GRIDSAM_MPI,
}

export function isApplication(element: Element): boolean {
  return Object.hasOwn(APPLICATIONS, element.name) && APPLICATIONS[element.name] === element.namespace
}

/**
 * Reads a `POSIXApplication`, its subset `HPCProfileApplication`, or an `SPMDApplication`, which extends that subset.
 * `mapped` is the command that stands in for a missing `Executable`.
 */
export function readApplication(
  application: Element,
  { draft, sweep, files }: ApplicationContext,
  mapped: readonly string[],
): Application {
  const words = mapped.slice(1).map(quote)
  const before: string[] = []
  const streams: { -readonly [Name in keyof Streams]: Streams[Name] } = {}
  const isParallel = [SPMD, GRIDSAM_MPI].includes(application.namespace)
  let program: Template = mapped.slice(0, 1)
  const limitReaders = Object.entries(SHELL_LIMITS).map(([name, [letter, unit]]) => [
    name,
    (element: Element) => void before.push(`ulimit -${letter} ${Math.ceil(countIn(element, draft) / unit)}`),
  ])
  readChildren(application, draft, {
    Executable: (element) => {
      program = files.program(element)
    },
    Argument: (element) => void words.push(shellWord(files.value(element))),
    Input: (element) => void (streams.input = files.named(element)),
    Output: (element) => void (streams.output = files.named(element)),
    Error: (element) => void (streams.error = files.named(element)),
    WorkingDirectory: (element) => void before.push(...files.enter(element)),
    Environment: (element) => readVariable(element, { draft, sweep, files }, before),
    WallTimeLimit: (element) => draft.set(['limits', 'time'], countIn(element, draft), element.origin),
    MemoryLimit: (element) => draft.set(['limits', 'memory'], countIn(element, draft), element.origin),
    ProcessCountLimit: (element) =>
      draft.note(element.origin, 'ignored; use `ThreadCountLimit`, which counts processes and threads'),
    ThreadCountLimit: (element) => draft.set(['limits', 'processes'], countIn(element, draft), element.origin),
    PipeSizeLimit: (element) => draft.note(element.origin, 'ignored; the pipe size cannot be limited'),
    UserName: (element) => draft.note(element.origin, 'ignored; the node chooses the user that a job runs as'),
    GroupName: (element) => draft.note(element.origin, 'ignored; the node chooses the group that a job runs as'),
    ...Object.fromEntries(limitReaders),
    ...(isParallel && {
      ProcessorCount: IGNORE,
      NumberOfProcesses: IGNORE,
      ProcessesPerHost: IGNORE,
      ThreadsPerProcess: IGNORE,
      SPMDVariation: (element: Element) => {
        if (!/\b(Open)?MPI$/i.test(element.text.trim()))
          draft.note(element.origin, "ignored; the job is started with the node's `mpirun`")
      },
    }),
  })
  if (program.length === 0)
    throw draft.unsupported(application.origin, 'nothing to run; add an `Executable` or an `ApplicationName`')
  const command = [shellWord(program), ...words].join(' ') + redirections(streams)
  const made = prepareStreams(streams)
  if (!isParallel) return { before, command: `${made}exec ${command}` }
  const processes = readSpmdCounts(application, draft)
  draft.require('member("mpi", Software)', application.origin)
  return { before, command: `${made}exec mpirun -np ${processes.count} ${command}`, processes }
}

function readVariable(element: Element, { draft, files }: ApplicationContext, before: string[]): void {
  const name = element.attributes['name'] ?? ''
  const value = files.value(element)
  if (!/^[A-Za-z_]\w*$/.test(name))
    throw draft.fault(element.origin, 'expected a `name` attribute with a valid variable name')
  const [only = '', ...others] = value
  if (typeof only === 'string' && others.length === 0) draft.set(['env', name], only, element.origin)
  else before.push(`export ${name}=${shellWord(value)}`)
}

/** Returns the processes of an `SPMDApplication`. The draft must already contain the job's resources. */
function readSpmdCounts(application: Element, draft: Draft): Processes {
  const allocated = draft.get(['cores']) as number | undefined
  const readCount = (name: string, flag?: string): number | 'allocated' | undefined => {
    const element = child(application, name)
    if (!element) return undefined
    if (flag !== undefined && element.text.trim() === '') {
      if (hasFlag(element, flag, draft)) return 'allocated'
      if (name === 'ThreadsPerProcess') return undefined
    }
    const count = countIn(element, draft)
    if (count === 0) throw draft.fault(element.origin, 'expected at least 1')
    return count
  }
  const hosts = Number(draft.get(['nodes']) ?? 1)
  const total = readCount('NumberOfProcesses', 'actualTotalCPUCount') ?? readCount('ProcessorCount')
  const perHost = readCount('ProcessesPerHost') as number | undefined
  const threads = readCount('ThreadsPerProcess', 'actualIndividualCPUCount') ?? 1
  const count = (total === 'allocated' ? allocated && allocated * hosts : total) ?? (perHost ?? 1) * hosts
  return { count, perHost, threads: threads === 'allocated' ? 1 : threads }
}
