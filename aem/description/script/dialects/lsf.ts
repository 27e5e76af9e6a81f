import { quote } from '../../shell.ts'
import { invalid, unsupported } from '../sbatch/index.ts'
import { readOptionLines, readResources, type OptionSyntax } from './option-lines.ts'
import { unquote, type Dialect, type Line, type Translation } from './translation.ts'
import { bytesOf, calendarTime, countOf, hostLines, JOB_NUMBER, rangeOf } from './values.ts'

export const LSF: Dialect = { system: 'LSF', name: '#BSUB', prefix: /^\s*#BSUB(?=\s*[-\u2010-\u2015])/, read }

const SYNTAX: OptionSyntax = {
  command: 'bsub',
  options: `a= alloc_flags= app= ar B b= C= c= core_isolation= csm= cwd= D= E= e= env= eo= Ep= ext= extsched= F= f= G= g= gpu= H hl I i= Ip Is
    is= J= Jd= K k= L= Lp= M= m= N n= Ne network= nnodes= o= oo= outdir= P= p= Q= q= R= r rn S= sla= sp= T= t= U= u= ul v= W= w=
    wa= We= wt= x`,
  refused: {
    'I Ip Is': 'use `roost run -t` for an interactive job',
    f: 'stage files with `#ROOST stage`',
    'E Ep': 'put this command in the script',
  },
}

const DEPENDENCIES = new Map([
  ['done', 'done'],
  ['ended', 'any'],
  ['exit', 'failed'],
  ['started', 'started'],
] as const)

function read(lines: readonly Line[], job: Translation): void {
  const mailTypes = new Set<string>()
  const gpus: Gpus = {}
  const setStream = (stream: string) => (path: string) => {
    job.set(
      stream,
      job.expandPath(path).replaceAll(/%[JI]?/g, (found) => ({ '%J': '%A', '%I': '%a' })[found] ?? '%%'),
    )
    if (stream === 'output') job.set('open-mode', job.origin.name === '-oo' ? 'truncate' : 'append')
  }
  const setTime = (option: string) => (time: string) =>
    job.set(option, calendarTime(time.split(':').map(Number), job.invocation))
  const remember = (variable: string) => (value: string) => {
    job.variables[variable] = quote(value)
    job.ignore()
  }
  // Unlike qsub, bsub passes on the submitter's environment.
  job.exported.all = true
  readOptionLines(lines, SYNTAX, job, {
    b: setTime('begin'),
    t: setTime('deadline'),
    'B N Ne': () =>
      job.set('mail-type', [...mailTypes.add({ '-B': 'BEGIN', '-N': 'END' }[job.origin.name] ?? 'FAIL')].join(',')),
    u: (address) => job.set('mail-user', address),
    c: (time) => job.limitCpuTime(secondsOf(time)),
    W: (time) => job.limitTime(secondsOf(time)),
    cwd: (path) => job.set('chdir', job.expandPath(path)),
    'e eo': setStream('error'),
    'i is': setStream('input'),
    'o oo': setStream('output'),
    env: (list) => {
      job.exported.all = /^all\b/.test(list)
      job.withheld.push(...(list.match(/(?<=,\s*~)\w+/g) ?? []))
      job.exportList(list.replaceAll(/^(all|none)\b|,\s*~\w+/g, ''))
    },
    L: () => (job.exported.all = false),
    gpu: (list) => readGpus(list, job, gpus),
    H: () => job.set('hold'),
    J: (value) => {
      const [, name = value, indexes, limit = ''] = /^([^[]*)\[(.*)\](%\d+)?$/.exec(value) ?? []
      if (name !== '') job.set('job-name', name)
      if (indexes !== undefined) job.set('array', indexes + limit)
    },
    Jd: (text) => job.set('comment', text),
    K: () => job.set('wait'),
    M: (size) => {
      job.memory.limit = { bytes: sizeOf(size, job), per: 'core' }
      job.memory.reserved ??= { ...job.memory.limit, per: 'node' }
    },
    m: (hosts) =>
      job.draft.require(
        `member(Name, {${hosts
          .split(/\s+/)
          .map((host) => JSON.stringify(host.replace(/(\+\d*|!)$/, '')))
          .join(', ')}})`,
        job.origin,
      ),
    n: (range) => {
      const [least = '', most = least] = range.split(',')
      job.set('ntasks', countOf(least))
      if (most !== least) job.note(`the job gets the minimum of the range, ${least}`)
    },
    nnodes: (count) => {
      job.set('nodes', countOf(count))
      job.set('exclusive')
    },
    P: remember('LSB_PROJECT_NAME'),
    q: (queue) => {
      job.variables['LSB_QUEUE'] = quote(queue)
      job.selectQueue(queue)
    },
    R: (text) => readRequirement(text, job, gpus),
    'r rn': () => job.toggle('no-requeue', job.origin.name === '-rn'),
    U: (id) => job.set('reservation', id),
    w: (text) => readDependencies(text, job),
    x: () => job.set('exclusive'),
  })
  if (job.get('ntasks-per-node') && !job.get('ntasks')) job.set('ntasks', 1)
  if (gpus.count !== undefined)
    job.set(gpus.isPerTask ? 'gpus-per-task' : 'gpus-per-node', `${gpus.model ? `${gpus.model}:` : ''}${gpus.count}`)
  nameStreams(job)
  setVariables(job)
}

interface Gpus {
  count?: number
  model?: string
  isPerTask?: boolean
}

function readGpus(list: string, job: Translation, gpus: Gpus): void {
  gpus.count = 1
  readResources(list === '-' ? [] : list.split(':'), job, {
    num: (count) =>
      Object.assign(gpus, {
        count: countOf(count.replace(/\/(task|host)$/, ''), 0),
        isPerTask: count.endsWith('/task'),
      }),
    gmodel: (model) => (gpus.model = model.replace(/^(nvidia|tesla)?(geforce)?/i, '')),
    gmem: (size) => job.set('gres', `gpumem:${Math.ceil(bytesOf(size, 'm') / 1024)}K`),
    // A job always has its GPUs to itself.
    'mode j_exclusive': () => {},
  })
}

/** Reads a resource requirement such as `span[hosts=1] rusage[mem=4GB]`. */
function readRequirement(text: string, job: Translation, gpus: Gpus): void {
  if (text.includes('{')) throw unsupported('request the same resources on every node')
  const rest = text.replaceAll(/\b(span|rusage|affinity)\s*\[([^\]]*)\]/g, (all, section: string, list: string) => {
    const [, cores] = /^(?:core|cpu|thread)\((\d+)[^*]*$/.exec(list) ?? []
    if (section === 'affinity' && cores === undefined) return all
    if (cores !== undefined) job.set('cpus-per-task', cores)
    else
      readResources(list.replaceAll(' ', '').split(/[:,]/), job, {
        hosts: (count) => count !== '-1' && job.set('nodes', countOf(count)),
        ptile: (count) => job.set('ntasks-per-node', countOf(count)),
        mem: (size) =>
          (job.memory.reserved = {
            bytes: sizeOf(size.replace(/\/\w+$/, ''), job),
            per: size.endsWith('/task') ? 'core' : 'node',
          }),
        'ngpus ngpus_excl_p ngpus_physical ngpus_shared': (count) =>
          (gpus.count = countOf(count.replace(/\.0+$/, ''), 0)),
      })
    return ''
  })
  if (rest.trim() !== '') job.ignoreSelector(rest.trim())
}

function readDependencies(text: string, job: Translation): void {
  if (text.includes('&&') && text.includes('||')) throw unsupported('use either `&&` or `||`, not both')
  for (const part of text.split(/&&|\|\|/).map((one) => unquote(one).trim())) {
    const [, type = 'done', other = part] = /^(\w+)\s*\((.*)\)$/.exec(part) ?? []
    const on = DEPENDENCIES.get(type as 'done')
    if (!on || /[!,()]/.test(other)) throw unsupported('expected done(JOB), ended(JOB), exit(JOB) or started(JOB)')
    if (on === 'done' && other.endsWith('[*]')) job.waitFor(other.slice(0, -3), 'corresponding')
    else job.waitFor(other.trim(), on)
  }
  if (text.includes('||') && job.draft.has('after')) job.draft.set(['after-mode'], 'any', job.origin)
}

/** Converts `[hours:]minutes`. */
function secondsOf(text: string): number {
  const [, hours = 0, minutes] = /^(?:(\d{1,6}):)?(\d{1,9})(?:\/\S+)?$/.exec(text) ?? []
  if (minutes === undefined) throw invalid('expected minutes, or hours and minutes such as `1:30`')
  return (Number(hours) * 60 + Number(minutes)) * 60
}

/** Converts a size. Each cluster chooses its default unit, so an implausible number of MB gets a warning. */
function sizeOf(text: string, job: Translation): number {
  if (/^(\d{1,2}|\d{7,})$/.test(text)) job.note(`read as ${text} MB; add a unit if your cluster has another default`)
  return bytesOf(text, 'm')
}

function nameStreams(job: Translation): void {
  const number = job.indexes === undefined ? '%j' : '%A.%a'
  // Without `-o`, LSF would send the output by mail.
  job.defaultStream('output', `${job.get('output') ? '' : 'lsf-'}${number}.out`)
  if (job.get('error')) job.defaultStream('error', `${number}.err`)
  job.fillIndex('0')
}

function setVariables(job: Translation): void {
  const range = job.indexes === undefined ? undefined : rangeOf(job.indexes)
  const suffix = range ? '"[$ROOST_ARRAY_INDEX]"' : ''
  Object.assign(job.variables, {
    LSB_JOBID: JOB_NUMBER,
    LSB_BATCH_JID: JOB_NUMBER + suffix,
    LSB_JOBNAME: `"$ROOST_JOB_NAME"${suffix}`,
    LSB_JOBINDEX: '"${ROOST_ARRAY_INDEX-0}"',
    LSB_JOBINDEX_END: range?.last,
    LSB_JOBINDEX_STEP: range?.step,
    LSB_DJOB_NUMPROC: '"$ROOST_TASKS"',
    LSB_MAX_NUM_PROCESSORS: '"$ROOST_TASKS"',
    LSB_DJOB_HOSTFILE: '"$ROOST_TASKFILE"',
    LSB_DJOB_RANKFILE: '"$ROOST_TASKFILE"',
    LSB_HOSTS: '"$(xargs <"$ROOST_TASKFILE")"',
    LSB_MCPU_HOSTS: `"$(${hostLines('$2, $1')} | xargs)"`,
    LSB_SUB_HOST: quote(job.invocation.host ?? ''),
    LS_SUBCWD: '"$ROOST_FOLDER"',
    LS_EXECCWD: '"$PWD"',
  })
}
