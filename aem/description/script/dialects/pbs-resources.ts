import { unsupported } from '../sbatch/index.ts'
import { readResources, type Handlers } from './option-lines.ts'
import type { Translation } from './translation.ts'
import { bytesOf, countOf, secondsOf } from './values.ts'

/** Reads `-l`: the chunks of PBS Professional's `select`, Torque's `nodes`, and job-wide resources. */
export class PbsResources {
  readonly #job: Translation
  /** What each chunk or node has. */
  readonly #chunk: { cores?: number; tasks?: number; threads?: number; gpus?: number; model?: string } = {}
  #isSelect = false
  #place = ''

  constructor(job: Translation) {
    this.#job = job
  }

  read(list: string): void {
    const job = this.#job
    // Sites also separate job-wide resources with colons, as in `ncpus=4:mem=8gb`.
    const entries = list
      .split(',')
      .flatMap((entry) => (/^\s*(select|nodes|place)=/.test(entry) ? entry : entry.split(/:(?=[a-z_]+=)/)))
    readResources(entries, job, {
      ...this.#common(1),
      select: (value) => this.#readChunks(value, true),
      nodes: (value) => this.#readChunks(value, false),
      'procs mppwidth size': (count) => job.set('ntasks', countOf(count)),
      'cput pcput': (time) => job.limitCpuTime(secondsOf(time)),
      'place naccesspolicy': (value) => {
        this.#place += value
        if (/excl|singlejob/i.test(value)) job.set('exclusive')
      },
      'jobfs file': () => job.note('scratch space is not allocated; use $TMPDIR'),
      qos: () => job.ignore(),
      // This asks to start in the submit directory, which every job does.
      wd: () => {},
    })
  }

  /** Returns the handlers that are valid both in a chunk and job-wide. Memory is multiplied by `chunks`. */
  #common(chunks: number): Handlers {
    const [job, chunk] = [this.#job, this.#chunk]
    return {
      ncpus: (count) => (chunk.cores = countOf(count)),
      'mpiprocs ppn tpn mppnppn': (count) => (chunk.tasks = countOf(count)),
      'ompthreads mppdepth': (count) => (chunk.threads = countOf(count)),
      'ngpus gpus': (count) => (chunk.gpus = countOf(count, 0)),
      'gpu_model gpu_type gputype': (model) => (chunk.model = model),
      mem: (size) => (job.memory.limit = { bytes: bytesOf(size) * chunks, per: 'job' }),
      vmem: (size) => (job.memory.limit ??= { bytes: bytesOf(size) * chunks, per: 'job' }),
      'pmem pvmem': (size) => (job.memory.limit ??= { bytes: bytesOf(size), per: 'core' }),
      'walltime max_walltime': (time) => job.limitTime(secondsOf(time)),
      'host vnode': (name) => job.set('nodelist', name),
    }
  }

  #readChunks(text: string, isSelect: boolean): void {
    const job = this.#job
    const parts = text.split('+').map((part) => {
      const entries = part.split(/:(?!\d+(?::|$))/)
      const head = entries[0]?.includes('=') ? '1' : (entries.shift() ?? '')
      const isHost = !isSelect && /^[a-z]/i.test(head)
      return { entries, count: isHost ? 1 : countOf(head), hosts: isHost ? [head] : [] }
    })
    if (new Set(parts.map(({ entries }) => entries.toSorted().join())).size > 1)
      throw unsupported('the parts differ; request the same resources on every node')
    const count = parts.reduce((sum, part) => sum + part.count, 0)
    const hosts = parts.flatMap((part) => part.hosts)
    this.#isSelect = isSelect
    job.set('nodes', count)
    if (hosts.length > 0) job.set('nodelist', hosts.join(','))
    readResources(parts[0]?.entries ?? [], job, this.#common(isSelect ? count : 1))
  }

  /** Turns the chunks into nodes and tasks. */
  finish(): void {
    const job = this.#job
    const { tasks = 1, threads, cores = tasks * (threads ?? 1), gpus, model } = this.#chunk
    const { value: chunks = '1', origin = job.origin } = job.options.get('nodes') ?? {}
    const perNode = this.#place.includes('pack') ? Number(chunks) : 1
    const coresPerTask = Math.max(1, Math.floor(cores / tasks))
    job.origin = origin
    if (perNode > 1) job.set('nodes', 1)
    if (
      this.#isSelect &&
      cores === 1 &&
      tasks === 1 &&
      !gpus &&
      !/pack|scatter/.test(this.#place) &&
      this.#chunk.cores
    ) {
      // Single-core chunks may share nodes.
      job.options.delete('nodes')
      job.set('ntasks', chunks)
    } else if (this.#chunk.tasks || perNode > 1) job.set('ntasks-per-node', tasks * perNode)
    if (coresPerTask > 1) job.set('cpus-per-task', coresPerTask)
    job.set('mincpus', cores * perNode)
    job.toggle('overcommit', tasks > cores)
    if (gpus !== undefined || model) job.set('gpus-per-node', `${model ? `${model}:` : ''}${(gpus ?? 1) * perNode}`)
    // Many scripts give only `ncpus`, and start that many ranks. Open MPI would count one slot for each chunk.
    if (cores > 1 && !this.#chunk.tasks)
      Object.assign(job.variables, {
        OMPI_MCA_rmaps_base_oversubscribe: '1',
        PRTE_MCA_rmaps_default_mapping_policy: ':oversubscribe',
      })
    job.variables['NCPUS'] = threads?.toString() ?? '"$ROOST_CORES"'
    if (this.#isSelect || this.#chunk.cores)
      job.variables['OMP_NUM_THREADS'] = threads?.toString() ?? `"\${OMP_NUM_THREADS:-${coresPerTask}}"`
  }
}
