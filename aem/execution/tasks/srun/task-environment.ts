import { rendezvousVariables } from '../../rendezvous.ts'
import { MPI_GUARD } from '../mpi-variables.ts'
import type { Variables } from '../shell-text.ts'
import { countsText } from '../slurm-variables.ts'
import type { Environment } from '../tool-call.ts'
import type { NodeResources, Share } from './layout.ts'
import { usageError } from '../../../slurm/index.ts'
import type { Step } from './step.ts'

/** A step with its number and its nodes. */
export interface PlacedStep extends Step {
  readonly number: number
  readonly shares: readonly Share[]
  readonly nodeNames: readonly string[]
  readonly nodes: readonly NodeResources[]
}

const NAME = /^[A-Za-z_]\w*$/
/** Variables that the shell maintains or that it refuses to change. */
const SHELL_OWNED = /^(_|PWD|OLDPWD|SHLVL|SHELLOPTS|BASHOPTS|BASH_VERSINFO|E?UID|PPID)$/
/** Variables that tasks get whatever `--export` says. */
const ALWAYS_EXPORTED =
  /^(SLURM|ROOST_|OMPI_|PRTE_|((GLOO|NCCL)_SOCKET_IFNAME|FI_TCP_IFACE|PET_LOCAL_ADDR|PATH|HOME|TMPDIR|BASH_ENV|KRB5CCNAME|KRB5_CONFIG|(CUDA|ROCR|HIP)_VISIBLE_DEVICES)$)/

/** Returns what the script has changed in its environment. Other nodes keep their own values for the rest. */
export function changedVariables(initial: Environment, env: Environment): Variables {
  const names = [...new Set([...initial.keys(), ...env.keys()])].filter(isAssignable)
  return Object.fromEntries(
    names.flatMap((name) => (initial.get(name) === env.get(name) ? [] : [[name, env.get(name)]])),
  )
}

/** Returns the changes that `--export` asks for. */
export function exportedVariables({ options, call }: Step): Variables {
  const items: readonly string[] = (options.get('export') ?? 'ALL').match(/(?:"[^"]*"|'[^']*'|[^,])+/g) ?? []
  const isKept = (name: string): boolean => ALWAYS_EXPORTED.test(name) || items.includes(name) || !isAssignable(name)
  const dropped = items.some((item) => /^all$/i.test(item)) ? [] : [...call.env.keys()].filter((name) => !isKept(name))
  const assigned = items.flatMap((item) => {
    const [, name = item, , value] = /^([^=]*)=(["']?)(.*)\2$/s.exec(item) ?? []
    if (!NAME.test(name)) throw usageError(`--export: "${name}" is not a variable name`)
    return value === undefined ? [] : [[name, value] as const]
  })
  return Object.fromEntries([...dropped.map((name) => [name, undefined] as const), ...assigned])
}

function isAssignable(name: string): boolean {
  return NAME.test(name) && !SHELL_OWNED.test(name)
}

/** Returns the variables of srun(1) that are the same for all tasks. */
export function stepVariables(step: PlacedStep): Variables {
  const { number, shares, nodeNames, demand, options, call } = step
  const tasksPerNode = countsText(shares.map(({ ranks }) => ranks.length))
  const address = nodeNames.length > 1 ? nodeNames[0] : '127.0.0.1'
  const sizes = {
    SLURM_NTASKS: demand.tasksCount,
    SLURM_NPROCS: demand.tasksCount,
    SLURM_NNODES: shares.length,
    SLURM_TASKS_PER_NODE: tasksPerNode,
  }
  const echoes = {
    SLURM_CPUS_PER_TASK: demand.cores,
    SLURM_JOB_NAME: options.get('job-name'),
    SLURM_DISTRIBUTION: options.get('distribution') ?? (demand.tasksCount > shares.length ? 'block' : 'cyclic'),
    SLURM_CPU_FREQ_REQ: options.get('cpu-freq'),
    SLURM_OVERCOMMIT: demand.overcommits ? 1 : undefined,
  }
  return {
    SLURM_JOB_NODELIST: nodeNames.join(','),
    SLURM_NODELIST: nodeNames.join(','),
    SLURM_STEP_ID: number,
    SLURM_STEPID: number,
    SLURM_STEP_NODELIST: shares.map(({ node }) => nodeNames[node]).join(','),
    SLURM_STEP_NUM_NODES: shares.length,
    SLURM_STEP_NUM_TASKS: demand.tasksCount,
    SLURM_STEP_TASKS_PER_NODE: tasksPerNode,
    SLURM_LAUNCH_NODE_IPADDR: address,
    SLURM_SRUN_COMM_HOST: address,
    // srun listens on no port.
    SLURM_SRUN_COMM_PORT: 0,
    SLURM_STEP_LAUNCHER_PORT: 0,
    SLURM_UMASK: call.umask,
    SRUN_DEBUG: 3,
    ...(!options.has('preserve-env') && sizes),
    ...Object.fromEntries(Object.entries(echoes).filter(([, value]) => value !== undefined)),
    ...(options.has('cpu-bind') && unbound('CPU')),
    ...(options.has('mem-bind') && unbound('MEM')),
    ...mpiVariables(step),
  }
}

function unbound(resource: string): Variables {
  const prefix = `SLURM_${resource}_BIND`
  return { [prefix]: 'quiet,none', [`${prefix}_TYPE`]: 'none', [`${prefix}_LIST`]: '', [`${prefix}_VERBOSE`]: 'quiet' }
}

function mpiVariables({ kind, demand, options, call }: Step): Variables {
  if (kind === 'ranks') return {}
  // Without roost's wrapper, mpirun names a directory on the first node. Open MPI then falls back to HOME.
  if (kind === 'daemons') return call.env.has('ROOST_MPIRUN') ? {} : { HOME: call.cwd }
  return demand.tasksCount > 1 && options.get('mpi') !== 'none' ? MPI_GUARD : {}
}

/** Returns the variables of srun(1) that are the same for the tasks on one node. */
export function nodeVariables({ shares, nodeNames, nodes, options }: PlacedStep, share: Share): Variables {
  const isExact = ['exact', 'exclusive', 'cpus-per-task'].some((name) => options.has(name))
  return {
    SLURMD_NODENAME: nodeNames[share.node],
    SLURM_TOPOLOGY_ADDR: nodeNames[share.node],
    SLURM_NODEID: shares.indexOf(share),
    SLURM_GTIDS: share.ranks.join(','),
    SLURM_CPUS_ON_NODE: isExact ? share.cores : nodes[share.node]?.cores,
    ...(share.gpus && { SLURM_GPUS_ON_NODE: share.gpus.length || undefined }),
  }
}

/** Returns the rendezvous variables for one node's tasks, if the step has several nodes. */
export function stepRendezvous(step: PlacedStep, share: Share): Variables {
  const { number, shares, nodeNames, kind, call, command } = step
  const address = shares[0] && nodeNames[shares[0].node]
  if (shares.length < 2 || kind === 'daemons' || address === undefined) return {}
  const group = {
    address,
    key: `${call.env.get('ROOST_JOB')} ${call.env.get('ROOST_ATTEMPT')} ${number}`,
    nodesCount: shares.length,
    nodeRank: shares.indexOf(share),
    command: shares.every(({ ranks }) => ranks.length === 1) ? command : undefined,
  }
  return rendezvousVariables(group, { ...Object.fromEntries(call.env), ...exportedVariables(step) })
}

/** Returns the positions of a task's GPUs among its unit's, or undefined if it sees them all. */
export function gpusOfTask(
  { demand, options, nodes }: PlacedStep,
  share: Share,
  localId: number,
): readonly number[] | undefined {
  const gpus = share.gpus ?? Array.from({ length: nodes[share.node]?.gpus ?? 0 }, (_, at) => at)
  const perGpu = options.get('ntasks-per-gpu')
  const implied = demand.gpusPerTask ? `per_task:${demand.gpusPerTask}` : perGpu ? `single:${perGpu}` : 'none'
  const binding = options.get('gpu-bind')?.replace(/^verbose,?/, '') || implied
  if (binding === 'none' || binding === 'closest' || gpus.length === 0) return share.gpus
  const [, type, list = ''] = /^(per_task|single|map_gpu|mask_gpu):([\da-fx,*]+)$/i.exec(binding) ?? []
  const values = list.split(',').flatMap((item) => {
    const [value = '', times = 1] = item.split('*')
    const length = Math.min(Number(times), share.ranks.length)
    return Array.from({ length }, () => (type === 'mask_gpu' ? Number.parseInt(value, 16) : Number(value)))
  })
  const value = values[localId % values.length] ?? Number.NaN
  const bound = gpus.filter((_, at) => {
    if (type === 'per_task') return Math.floor(at / value) === localId % Math.floor(gpus.length / value)
    if (type === 'single') return at === Math.floor(localId / value) % gpus.length
    return type === 'map_gpu' ? at === value : ((value >> at) & 1) === 1
  })
  if (bound.length === 0) throw usageError(`--gpu-bind=${binding} selects none of the node's ${gpus.length} GPUs`)
  return bound
}
