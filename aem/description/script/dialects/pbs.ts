import { quote } from '../../shell.ts'
import { invalid, unsupported } from '../sbatch/index.ts'
import { readOptionLines, readResources, type OptionSyntax } from './option-lines.ts'
import { PbsResources } from './pbs-resources.ts'
import type { Dialect, Line, Translation } from './translation.ts'
import { countOf, isYes, JOB_NUMBER, qsubTime, submitterVariables } from './values.ts'

/** PBS Professional, OpenPBS and Torque. */
export const PBS: Dialect = { system: 'PBS', name: '#PBS', prefix: /^\s*#PBS(?=\s*[-\u2010-\u2015])/, read }

const SYNTAX: OptionSyntax = {
  command: 'qsub',
  options: 'a= A= b= c= d= D= e= f F= h I j= J= k= l= L= m= M= n N= o= p= P= q= r= R= S= t= u= v= V w= W= X z',
  refused: {
    I: 'use `roost run -t` for an interactive job',
    D: 'use `#ROOST container` instead',
    L: 'request resources with `-l`',
  },
}

const DEPENDENCIES = new Map([
  ['after', 'started'],
  ['afterstart', 'started'],
  ['afterok', 'done'],
  ['afternotok', 'failed'],
  ['afterany', 'any'],
] as const)

function read(lines: readonly Line[], job: Translation): void {
  const resources = new PbsResources(job)
  const placeholders = { PBS_JOBID: '%j', PBS_JOBNAME: '%x', PBS_ARRAYID: '%a', PBS_ARRAY_INDEX: '%a', HOSTNAME: '%N' }
  const setStream = (stream: string) => (path: string) =>
    job.setStream(
      stream,
      path.replaceAll('^array_index^', () => '${PBS_ARRAYID}'),
      placeholders,
    )
  const given = { join: 'n', queue: 'roost', atOnce: '', isTorqueArray: false }
  readOptionLines(lines, SYNTAX, job, {
    a: (time) => job.set('begin', qsubTime(time, job.invocation)),
    'd w': (path) => job.set('chdir', job.expandPath(path)),
    e: setStream('error'),
    o: setStream('output'),
    F: (words) => (job.args = words.split(/\s+/)),
    h: () => job.set('hold'),
    j: (join) => {
      if (!/^(oe|eo|n)$/.test(join)) throw invalid('expected `oe`, `eo` or `n`')
      given.join = join
    },
    'J t': (indexes) => {
      given.isTorqueArray = job.origin.name === '-t'
      job.set('array', indexes)
    },
    l: (list) => resources.read(list),
    m: (letters) => job.mailOn(letters),
    M: (address) => job.set('mail-user', address),
    n: () => job.set('exclusive'),
    N: (name) => job.set('job-name', name),
    q: (queue) => {
      given.queue = queue
      job.selectQueue(queue)
    },
    r: (value) => job.toggle('no-requeue', !isYes(value)),
    S: (shells) => (job.shell = shells.split(/[@,]/)[0]),
    v: (_, written) => job.exportList(written.replace(/^"([^"]*)"$/, '$1')),
    V: () => (job.exported.all = true),
    W: (list) =>
      readResources(list.split(/,(?=\w+=)/), job, {
        depend: (value) => readDependencies(value, job),
        block: (value) => job.toggle('wait', isYes(value)),
        max_run_subjobs: (count) => (given.atOnce = `%${countOf(count)}`),
        umask: (mask) => job.commands.push(`umask ${quote(mask)}`),
        'group_list sandbox': () => job.ignore(),
        'stagein stageout': () => {
          throw unsupported('stage files with `#ROOST stage`')
        },
      }),
  })
  resources.finish()
  if (job.get('array') && given.atOnce) job.set('array', job.get('array') + given.atOnce)
  if (job.get('mail-user') && !job.get('mail-type')) job.mailOn('a')
  nameStreams(job, given)
  setVariables(job, given.queue)
}

function readDependencies(list: string, job: Translation): void {
  for (const [type = '', ...ids] of list.split(',').map((part) => part.split(':'))) {
    const on = DEPENDENCIES.get(type.replace(/array$/, '') as 'after')
    if (!on || ids.length === 0)
      throw unsupported('expected `after`, `afterok`, `afternotok` or `afterany`, and job ids')
    for (const id of ids) job.waitFor(id, on)
  }
}

function nameStreams(job: Translation, { join, isTorqueArray }: { join: string; isTorqueArray: boolean }): void {
  const number = job.indexes === undefined ? '%j' : isTorqueArray ? '%A' : '%A.%a'
  for (const stream of ['output', 'error'] as const) {
    job.defaultStream(stream, `%x.${stream[0]}${number}`)
    const file = job.options.get(stream)
    // Torque appends the index to every name.
    if (file && isTorqueArray && !file.value.startsWith('/dev/'))
      job.options.set(stream, { ...file, value: `${file.value}-%a` })
  }
  const error = job.options.get('error')
  if (error && join === 'eo') job.options.set('output', error)
  job.fillIndex('')
  if (join !== 'n') job.options.delete('error')
}

function setVariables(job: Translation, queue: string): void {
  const index = '"$ROOST_ARRAY_INDEX"'
  Object.assign(job.variables, {
    ...submitterVariables('PBS', job.invocation),
    PBS_O_QUEUE: quote(queue),
    PBS_QUEUE: quote(queue),
    PBS_ENVIRONMENT: 'PBS_BATCH',
    PBS_JOBID: JOB_NUMBER,
    PBS_JOBNAME: '"$ROOST_JOB_NAME"',
    PBS_JOBDIR: '"$ROOST_FOLDER"',
    PBS_JOBFS: '"$TMPDIR"',
    PBS_NODEFILE: '"$ROOST_TASKFILE"',
    PBS_NODENUM: '0',
    PBS_TASKNUM: '1',
    PBS_NP: '"$ROOST_TASKS"',
    PBS_NCPUS: '$((ROOST_CORES * ROOST_COUNT))',
    PBS_NUM_NODES: '"$ROOST_COUNT"',
    PBS_NUM_PPN: '"$ROOST_CORES"',
    PBS_WALLTIME: job.draft.get(['limits', 'time'])?.toString(),
    ...(job.indexes !== undefined && {
      PBS_JOBID: `${JOB_NUMBER}"["${index}"]"`,
      PBS_ARRAY_ID: `${JOB_NUMBER}"[]"`,
      PBS_ARRAY_INDEX: index,
      PBS_ARRAYID: index,
    }),
  })
}
