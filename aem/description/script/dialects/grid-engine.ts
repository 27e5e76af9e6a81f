import { quote } from '../../shell.ts'
import { invalid } from '../sbatch/index.ts'
import { parseLine, readOptionLines, readResources, type OptionSyntax } from './option-lines.ts'
import type { Dialect, Line, Translation } from './translation.ts'
import {
  bytesOf,
  countOf,
  hostLines,
  isYes,
  JOB_NUMBER,
  qsubTime,
  rangeOf,
  secondsOf,
  submitterVariables,
} from './values.ts'

export const GRID_ENGINE: Dialect = {
  system: 'Grid Engine',
  name: '#$',
  prefix: /^#\$(?=\s*[-\u2010-\u2015][A-Za-z@])/,
  readsWholeScript: true,
  // Comments such as `#$ -v prints more` look like directives. Require an unmistakable one, or that all lines parse.
  isMeant: (lines) => {
    const valid = lines
      .map((line) => parseLine(line, SYNTAX))
      .filter((options) => !options.some(({ problem }) => problem))
    return valid
      .flat()
      .some(
        ({ origin: { name }, written }) =>
          /^-(cwd|wd|pe|hold_jid|S|N)$/.test(name) ||
          written.includes('=') ||
          (valid.length === lines.length && !/^-[hv]$/.test(name)),
      )
  },
  read,
}

const SYNTAX: OptionSyntax = {
  command: 'qsub',
  options: `a= A= ac= ar= b= binding= c= ckpt= clear cwd dc= dl= e= h hard hold_jid= hold_jid_ad= i= j= jc= js= jsv= l= m= M=
    masterq= N= notify now= o= p= P= pe== q= r= R= S= sc= shell= soft sync= t= tc= terse v= V w= wd=`,
  refused: { ar: 'name a reservation with `#ROOST reservation`' },
}

/** Parallel environments are defined by each site. Those with such names usually span nodes. */
const DISTRIBUTED = /mpi|orte|mvapich|^ib|dist|fill|round|^rr|^dc/i
const PLACEHOLDERS = { JOB_ID: '%A', JOB_NAME: '%x', TASK_ID: '%a', HOSTNAME: '%N' }

function read(lines: readonly Line[], job: Translation): void {
  const given = { isJoined: false, isSoft: false, atOnce: '', queue: 'roost' }
  const gpus: Gpus = {}
  readOptionLines(lines, SYNTAX, job, {
    a: (time) => job.set('begin', qsubTime(time, job.invocation)),
    // A job starts in the submit directory, and `submit` prints only its id.
    'cwd terse': () => {},
    wd: (path) => job.set('chdir', job.expandPath(path)),
    e: (path) => job.setStream('error', path, PLACEHOLDERS),
    i: (path) => job.setStream('input', path, PLACEHOLDERS),
    o: (path) => job.setStream('output', path, PLACEHOLDERS),
    j: (value) => (given.isJoined = isYes(value)),
    h: () => job.set('hold'),
    'hard soft': () => (given.isSoft = job.origin.name === '-soft'),
    hold_jid: (list) => list.split(/,\s*/).forEach((one) => job.waitFor(one, 'any')),
    hold_jid_ad: (list) => list.split(/,\s*/).forEach((one) => job.waitFor(one, 'corresponding')),
    l: (list) => (given.isSoft ? job.ignore() : readComplexes(list, job, gpus)),
    m: (letters) => job.mailOn(letters),
    M: (address) => job.set('mail-user', address),
    N: (name) => job.set('job-name', name),
    pe: (value) => readSlots(value, job),
    q: (queue) => {
      given.queue = queue
      job.selectQueue(queue)
    },
    r: (value) => job.toggle('no-requeue', !isYes(value)),
    S: (shell) => (job.shell = shell),
    sync: (value) => job.toggle('wait', isYes(value)),
    t: (indexes) => job.set('array', indexes),
    tc: (count) => (given.atOnce = `%${countOf(count, 0)}`),
    v: (_, written) => job.exportList(written),
    V: () => (job.exported.all = true),
  })
  if (job.get('array') && given.atOnce) job.set('array', job.get('array') + given.atOnce)
  if (gpus.count !== undefined || gpus.model)
    job.set('gpus-per-node', `${gpus.model ? `${gpus.model}:` : ''}${gpus.count ?? 1}`)
  const number = job.indexes === undefined ? '%j' : '%A.%a'
  for (const stream of ['output', 'error'] as const) job.defaultStream(stream, `%x.${stream[0]}${number}`)
  if (given.isJoined) job.options.delete('error')
  job.fillIndex('undefined')
  job.set('open-mode', 'append')
  setVariables(job, given.queue)
}

interface Gpus {
  count?: number
  model?: string
}

function readComplexes(list: string, job: Translation, gpus: Gpus): void {
  readResources(list.split(/[,\s]+/), job, {
    h_rt: (time) => job.limitTime(secondsOf(time)),
    s_rt: () => job.note('no signal is sent at the soft limit; use `h_rt` with `#ROOST signal`'),
    h_cpu: (time) => job.limitCpuTime(secondsOf(time)),
    'h_vmem h_rss h_data': (size) => (job.memory.limit = { bytes: bytesOf(size), per: 'core' }),
    'mem rmem tmem memory mem_per_core mem_req m_mem_free mfree s_vmem': (size) =>
      (job.memory.reserved = { bytes: bytesOf(size), per: 'core' }),
    'mem_free mf virtual_free vf ram_free': (size) => (job.memory.reserved = { bytes: bytesOf(size), per: 'node' }),
    'gpu gpus ngpus gpu_card cuda': (count) =>
      (gpus.count = /^\d/.test(count) ? countOf(count, 0) : Number(isYes(count))),
    'gpu_type gpu_model': (model) => (/^[\w.-]+$/.test(model) ? (gpus.model = model) : job.ignoreSelector(model)),
    'exclusive excl': (value) => job.toggle('exclusive', isYes(value)),
    'hostname h': (hosts) => {
      const test = (name: string): string =>
        `regexp("^${name.replaceAll('.', '[.]').replaceAll('*', '.*').replaceAll('?', '.')}([.]|$)", Name, "i")`
      job.draft.require(hosts.replaceAll(/[&|]/g, '$&$&').replaceAll(/[\w.*?[\]-]+/g, test), job.origin)
    },
  })
}

function readSlots(value: string, job: Translation): void {
  const [, name, least = '', range] = /^(\S+) (?=.*\d)(\d*)(-\d*)?$/.exec(value) ?? []
  if (name === undefined) throw invalid('expected a name and a number of slots, such as `smp 8`')
  job.set('ntasks', countOf(least || '1'))
  if (range) job.note(`the job gets the minimum of the range, ${least || 1}`)
  if (DISTRIBUTED.test(name)) job.options.delete('nodes')
  else job.set('nodes', 1)
  if (job.get('nodes') && !/smp|omp|openmp|thread|shared|shm|local|serial/i.test(name))
    job.note('all slots are on one node; name the environment `mpi` to allow several')
  job.variables['PE'] = quote(name)
  job.variables['PE_HOSTFILE'] = '"$TMPDIR/pe_hostfile"'
  job.commands.push(
    `${hostLines('$2, $1, "roost@" $2, "UNDEFINED"')} >"$PE_HOSTFILE"; cat "$ROOST_TASKFILE" >"$TMPDIR/machines"`,
  )
}

function setVariables(job: Translation, queue: string): void {
  const range = job.indexes === undefined ? undefined : rangeOf(job.indexes)
  Object.assign(job.variables, {
    ...submitterVariables('SGE', job.invocation),
    ENVIRONMENT: 'BATCH',
    HOSTNAME: '"$(uname -n)"',
    JOB_ID: JOB_NUMBER,
    JOB_NAME: '"$ROOST_JOB_NAME"',
    REQUEST: '"$ROOST_JOB_NAME"',
    NHOSTS: '"$ROOST_COUNT"',
    NQUEUES: '"$ROOST_COUNT"',
    NSLOTS: '$((ROOST_COUNT == 1 ? ROOST_CORES : ROOST_TASKS))',
    QUEUE: quote(queue),
    RESTARTED: '$((ROOST_ATTEMPT > 1))',
    SGE_CWD_PATH: '"$PWD"',
    SGE_TASK_ID: '"${ROOST_ARRAY_INDEX-undefined}"',
    SGE_TASK_FIRST: range?.first ?? 'undefined',
    SGE_TASK_LAST: range?.last ?? 'undefined',
    SGE_TASK_STEPSIZE: range?.step ?? 'undefined',
    TMP: '"$TMPDIR"',
  })
}
