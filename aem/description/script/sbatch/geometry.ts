import { countText, gpuExpressions, NODES_MAX, type JobFields } from '../../../protocol/index.ts'
import type { Origin } from '../../draft.ts'
import { readGenericResources, type GpuOptions } from './generic-resources.ts'
import type { NodeSelection } from './node-selection.ts'
import { MEMORY_OPTIONS } from './option-parser.ts'
import { invalid, slurmBytes, type Options } from './options.ts'

/** What a script asks for, before the number of nodes is known. */
interface Request {
  readonly tasks: number | undefined
  readonly tasksPerNode: number | undefined
  readonly tasksPerGpu: number | undefined
  /** The tasks on each node that the socket, core and thread options imply if no task count is given. */
  readonly threads: number | undefined
  readonly sockets: number
  readonly cpusPerTask: number | undefined
  readonly cpusPerGpu: number | undefined
  readonly cpusMin: number
  readonly isOvercommitted: boolean
  readonly gpus: GpuOptions
  readonly memory: { readonly option: (typeof MEMORY_OPTIONS)[number]; readonly bytes: number } | undefined
}

/** A request laid out on some number of nodes. Every node gets the resources of the fullest one. */
interface Layout {
  readonly nodes: number
  /** The total, if it is requested or implied. */
  readonly tasks: number | undefined
  readonly tasksPerNode: number
  readonly cores: number
  readonly gpus: number
  readonly memoryBytes: number
}

/** Sets the job's nodes, tasks, cores, GPUs and memory. `given` are native fields that override the directives. */
export function readGeometry(options: Options, selection: NodeSelection, given: JobFields): void {
  const request = readRequest(options, selection)
  const counts = typeof given['nodes'] === 'number' ? [given['nodes']] : nodeCounts(options, request, selection)
  const layout = chooseLayout(
    counts.map((count) => layoutOf(request, count)),
    request,
    options,
    selection,
  )
  selection.finish(layout.nodes, sizeExpression(layout, request))
  setTasks(options, request, layout, given)
  setGpus(options, request, layout)
  // An exclusive job gets all of a node's cores and GPUs, so an amount for each of them is only a lower bound.
  const isLimit = request.memory?.option === 'mem' || !options.has('exclusive')
  if (request.memory)
    options.translate(request.memory.option, isLimit ? ['limits', 'memory'] : ['memory'], (_, origin) => {
      if (layout.memoryBytes > 0) return layout.memoryBytes
      if (!options.has('exclusive'))
        options.draft.note(origin, 'the job has no memory limit; add --exclusive to keep other jobs off its nodes')
      return undefined
    })
}

function readRequest(options: Options, selection: NodeSelection): Request {
  const gpus = readGenericResources(options, selection)
  const levels = options.with('extra-node-info', ({ value }) => {
    if (!/^(\*|\d+(-\d+)?)(:(\*|\d+(-\d+)?)){0,2}$/.test(value)) throw invalid('expected SOCKETS[:CORES[:THREADS]]')
    return value.split(':').map((level) => Number.parseInt(level) || undefined)
  })
  const topology = ['sockets-per-node', 'cores-per-socket', 'threads-per-core'].map(
    (name, level) => options.count(name) ?? levels?.[level],
  )
  const impliesTasks = (options.has('nodes') || levels) && topology.some(Boolean)
  for (const name of ['sockets-per-node', 'cores-per-socket', 'extra-node-info'])
    options.with(name, ({ origin }) => options.draft.note(origin, "the nodes' socket layout is not checked"))
  const [memory, ...unused] = MEMORY_OPTIONS.flatMap(
    (option) => options.with(option, ({ value, origin }) => ({ option, bytes: slurmBytes(value), origin })) ?? [],
  )
  for (const { option, origin } of unused) {
    options.draft.note(origin, `ignored in favour of --${memory?.option}`)
    options.delete(option)
  }
  const tasksPerGpu = options.count('ntasks-per-gpu')
  const tasksForGpus =
    gpus.total && (gpus.perTask ? Math.ceil(gpus.total / gpus.perTask) : gpus.total * (tasksPerGpu ?? 0))
  return {
    tasks: options.count('ntasks') ?? (tasksForGpus || undefined),
    tasksPerNode: options.count('ntasks-per-node'),
    tasksPerGpu,
    threads: impliesTasks ? topology.reduce<number>((product, count) => product * (count ?? 1), 1) : undefined,
    sockets: topology[0] ?? 1,
    cpusPerTask: options.count('cpus-per-task'),
    cpusPerGpu: options.count('cpus-per-gpu'),
    cpusMin: options.count('mincpus') ?? 1,
    isOvercommitted: options.has('overcommit'),
    gpus,
    memory,
  }
}

/** Returns the acceptable numbers of nodes in ascending order. */
function nodeCounts(options: Options, { tasks, tasksPerNode, gpus }: Request, selection: NodeSelection): number[] {
  const least = Math.max(
    tasks && tasksPerNode ? Math.ceil(tasks / tasksPerNode) : 1,
    gpus.total && gpus.perNode ? Math.ceil(gpus.total / gpus.perNode) : 1,
  )
  const most = Math.min(tasks ?? Infinity, gpus.total || Infinity)
  const requested = options.with('nodes', ({ value, origin }) => {
    const counts = parseNodeCounts(value)
    if (tasks && tasks < counts[0]!) {
      options.draft.note(origin, `reduced to ${tasks}, the number of tasks`)
      return [tasks]
    }
    const usable = counts.filter((count) => count >= least && count <= most)
    return usable.length > 0 ? usable : counts.slice(0, 1)
  })
  const first = Math.max(least, Math.min(selection.impliedCount, tasks ?? Infinity))
  const isFixed = most === Infinity || (gpus.total && gpus.perNode)
  return requested ?? range(first, isFixed ? first : most)
}

/** Parses `2`, `2-4`, `1,2,4` or `2-8:2`. */
function parseNodeCounts(text: string): number[] {
  const counts = text.split(',', NODES_MAX).flatMap((part) => {
    const [, first, last = first, step = 1] = /^(\d{1,9})(?:-(\d{1,9})(?::([1-9]\d*))?)?$/.exec(part) ?? []
    if (!(Number(first) >= 1 && Number(first) <= NODES_MAX))
      throw invalid(`expected a whole number from 1 to ${NODES_MAX}, or a range such as \`2-4\``)
    return range(Number(first), Number(last)).filter((_, index) => index % Number(step) === 0)
  })
  return [...new Set(counts)].toSorted((one, other) => one - other)
}

function range(first: number, last: number): number[] {
  return Array.from({ length: Math.max(1, Math.min(last, NODES_MAX) - first + 1) }, (_, index) => first + index)
}

function layoutOf(request: Request, nodes: number): Layout {
  const { tasksPerGpu, cpusPerTask = 1, cpusPerGpu = 0, memory } = request
  const { total = 0, perNode = 0, perSocket = 0, perTask = 0 } = request.gpus
  const nodeGpus = Math.max(perNode, perSocket * request.sockets, Math.ceil(total / nodes))
  const implied = request.tasksPerNode ?? ((tasksPerGpu ?? 0) * nodeGpus || request.threads)
  const tasks = request.tasks ? Math.max(request.tasks, nodes) : implied && implied * nodes
  const tasksPerNode = Math.ceil((tasks ?? nodes) / nodes)
  const gpus = Math.max(nodeGpus, perTask * tasksPerNode, tasksPerGpu ? Math.ceil(tasksPerNode / tasksPerGpu) : 0)
  const cores = Math.max(request.cpusMin, cpusPerGpu * gpus, cpusPerTask * (request.isOvercommitted ? 1 : tasksPerNode))
  const memoryBytes = memory ? memory.bytes * { mem: 1, 'mem-per-cpu': cores, 'mem-per-gpu': gpus }[memory.option] : 0
  return { nodes, tasks, tasksPerNode, cores, gpus, memoryBytes }
}

/** Chooses the fewest nodes on which the job fits. For a range or `--spread-job`, chooses the most that are free now. */
function chooseLayout(
  layouts: readonly Layout[],
  request: Request,
  options: Options,
  selection: NodeSelection,
): Layout {
  const smallest = layouts[0]!
  if (layouts.length === 1) return smallest
  const possible = layouts.slice(0, selection.candidates(Infinity, 'true').length)
  const fits = (layout: Layout, also = 'true'): boolean =>
    selection.candidates(layout.nodes, `${sizeExpression(layout, request)} && ${also}`).length >= layout.nodes
  const wantsMost = (options.has('nodes') || options.has('spread-job')) && !options.has('use-min-nodes')
  const widest = wantsMost ? possible.findLast((layout) => fits(layout, `FreeCores >= ${layout.cores}`)) : undefined
  const chosen = widest ?? possible.find((layout) => fits(layout)) ?? smallest
  if (chosen.nodes > 1 || options.has('nodes'))
    options.draft.inform(`using ${countText(chosen.nodes, 'node')} with ${countText(chosen.cores, 'core')} each`)
  return chosen
}

function sizeExpression({ cores, memoryBytes, gpus }: Layout, { gpus: { model } }: Request): string {
  const devices = gpuExpressions({ count: gpus, ...(model && { model }) })
  return [`Cores >= ${cores}`, `(Memory >= ${memoryBytes}) =!= false`, ...devices].join(' && ')
}

function setTasks(options: Options, request: Request, layout: Layout, given: JobFields): void {
  const { draft } = options
  const originOf = (...names: string[]): Origin | undefined =>
    names.map((name) => options.get(name)).find(Boolean)?.origin
  const set = (path: readonly [string, ...string[]], value: number | undefined, origin: Origin | undefined): void => {
    if (value && origin) draft.set(path, value, origin)
    else if (value) draft.setDefault(path, value)
  }
  if (request.tasksPerNode && request.tasksPerNode < layout.tasksPerNode)
    draft.note(originOf('ntasks-per-node')!, `raised to ${layout.tasksPerNode} to fit ${layout.tasks} tasks`)
  const cpusPerTask =
    typeof given['cores'] === 'number' ? Math.floor(given['cores'] / layout.tasksPerNode) : request.cpusPerTask
  set(['nodes'], layout.nodes, originOf('nodes'))
  set(['cores'], layout.cores, originOf('cpus-per-task', 'cpus-per-gpu', 'ntasks-per-node', 'ntasks', 'mincpus'))
  set(['tasks', 'count'], layout.tasks, originOf('ntasks', 'ntasks-per-node'))
  set(
    ['tasks', 'per-node'],
    request.tasksPerNode && Math.max(request.tasksPerNode, layout.tasksPerNode),
    originOf('ntasks-per-node'),
  )
  set(['tasks', 'cores'], cpusPerTask, originOf('cpus-per-task'))
  const isUnbound = options.get('gpu-bind')?.value.endsWith('none') || given['gpus'] !== undefined
  if (!isUnbound) set(['tasks', 'gpus'], request.gpus.perTask ?? Number(request.tasksPerGpu === 1), request.gpus.origin)
}

function setGpus(options: Options, request: Request, { gpus: count, nodes }: Layout): void {
  const { total, model, minMemoryBytes, origin = options.get('ntasks-per-gpu')?.origin } = request.gpus
  if (!origin) return
  const gpus = count && { count, ...(model && { model }), ...(minMemoryBytes && { 'min-memory': minMemoryBytes }) }
  options.attempt(() => options.draft.setChecked(['gpus'], gpus, origin))
  if (total && count * nodes !== total)
    options.draft.note(origin, `the job gets ${countText(count, 'GPU')} on each node, ${count * nodes} in all`)
}
