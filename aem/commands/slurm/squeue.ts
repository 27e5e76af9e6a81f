import { CLUSTER_NAME, optionsIn } from '../../slurm/index.ts'
import type { JobRow } from './job-row.ts'
import { filtersOf, invalidJob, mapBatches, MIN_JOB_AGE_MS, selectJobs } from './job-selection.ts'
import { fieldOf, formatOf, printFormatted, type Fields, type Read } from './percent-format.ts'
import { ACTIVE_STATES, isEndState, parseStates, STATE_CODES } from './states.ts'
import { memoryText, shortDuration, timestamp } from './text.ts'
import { listOf, type Tool } from './tool.ts'
import { forViewing } from '../arguments.ts'

const DEFAULT_FORMAT = '%.18i %.9P %.8j %.8u %.2t %.10M %.6D %R'
const LONG_FORMAT = '%.18i %.9P %.8j %.8u %.8T %.10M %.9l %.6D %R'
const START_FORMAT = '%.18i %.9P %.8j %.8u %.2t %.19S %.6D %20Y %R'

export const squeue: Tool = {
  program: 'squeue',
  options:
    optionsIn(`account/A= all/a array/r format/o= Format/O= jobs/j= local long/l me name/n= nodelist/w= noheader/h
    only-job-state partition/p= qos/q= sort/S= start states/t= users/u=`),
  async run(session, args) {
    const context = await forViewing(session)
    const { options } = args
    const isStart = options.has('start')
    const usual = options.has('long') ? LONG_FORMAT : process.env['SQUEUE_FORMAT'] || DEFAULT_FORMAT
    const format = formatOf(args, FIELDS, isStart ? START_FORMAT : usual)
    const ids = listOf(args, 'jobs')
    const states = parseStates(listOf(args, 'states') ?? (isStart ? ['PENDING'] : ACTIVE_STATES))
    const {
      rows,
      unknown: [unknown],
    } = await selectJobs(context, {
      ...filtersOf(args),
      ids,
      states,
      endedSinceMs: states.some(isEndState) ? Date.now() - MIN_JOB_AGE_MS : undefined,
      arrays: options.has('array') ? 'expanded' : undefined,
    })
    if (unknown !== undefined && ids?.length === 1) throw invalidJob(unknown)
    await printFormatted(context, args, format, await sorted(rows, listOf(args, 'sort') ?? [isStart ? 'S' : 't']))
    if (isStart && rows.length > 0 && !options.has('noheader'))
      context.output.progress(
        'start times assume that jobs run to their time limits; `roost why JOB` gives the basis of each',
      )
  },
}

const FIELDS: Fields<JobRow> = {
  A: ['JobID', 'JOBID', (row) => row.number],
  a: ['Account', 'ACCOUNT', () => CLUSTER_NAME],
  B: ['BatchHost', 'EXEC_HOST', async (row) => (await row.nodes())[0] ?? 'n/a'],
  b: ['tres-per-node', 'TRES_PER_NODE', async (row) => gpusText((await row.description())?.gpus?.count)],
  C: ['NumCPUs', 'CPUS', async (row) => (await row.request())?.cpus],
  c: ['MinCPUs', 'MIN_CPUS', async (row) => (await row.description())?.cores],
  D: ['NumNodes', 'NODES', (row) => row.nodesCount()],
  e: ['EndTime', 'END_TIME', endTime],
  F: ['ArrayJobID', 'ARRAY_JOB_ID', (row) => row.arrayNumber],
  i: ['JobArrayID', 'JOBID', (row) => row.label()],
  j: ['Name', 'NAME', (row) => row.listed.name],
  K: ['ArrayTaskID', 'ARRAY_TASK_ID', (row) => row.indexes()],
  k: ['Comment', 'COMMENT', (row) => row.listed.labels['comment'] ?? '(null)'],
  L: ['TimeLeft', 'TIME_LEFT', async (row) => row.timeLimit(shortDuration, (await row.times()).elapsedMs)],
  l: ['TimeLimit', 'TIME_LIMIT', (row) => row.timeLimit(shortDuration)],
  M: ['TimeUsed', 'TIME', async (row) => shortDuration((await row.times()).elapsedMs)],
  m: ['MinMemory', 'MIN_MEMORY', (row) => row.request().then((request) => request && memoryText(request.memoryBytes))],
  N: ['NodeList', 'NODELIST', async (row) => (await row.nodes()).join(',')],
  P: ['Partition', 'PARTITION', (row) => row.partition],
  Q: ['PriorityLong', 'PRIORITY', (row) => row.description().then((job) => job && (job.priority ?? 0))],
  q: ['QOS', 'QOS', () => 'normal'],
  R: ['ReasonList', 'NODELIST(REASON)', nodesOrReason],
  r: ['Reason', 'REASON', (row) => row.reason()],
  S: ['StartTime', 'START_TIME', async (row) => timestamp(await row.startMs(), 'N/A')],
  T: ['State', 'STATE', (row) => row.state()],
  t: ['StateCompact', 'ST', async (row) => STATE_CODES[await row.state()]],
  u: ['UserName', 'USER', (row) => row.user],
  V: ['SubmitTime', 'SUBMIT_TIME', (row) => timestamp(row.listed.submittedAtMs)],
  Y: ['SchedNodes', 'SCHEDNODES', () => '(null)'],
  Z: ['WorkDir', 'WORK_DIR', (row) => row.workDir()],
}

/** The fields that do not sort by their text. Job numbers are random, so `i` sorts by age, as it does in Slurm. */
const SORT_KEYS: Readonly<Record<string, Read<JobRow>>> = {
  i: (row) => row.listed.submittedAtMs,
  L: async (row) => row.timeLimit(String, (await row.times()).elapsedMs),
  l: (row) => row.timeLimit(String),
  M: async (row) => (await row.times()).elapsedMs,
  m: async (row) => (await row.request())?.memoryBytes,
}

async function sorted(rows: readonly JobRow[], keys: readonly string[]): Promise<readonly JobRow[]> {
  const { compare } = new Intl.Collator('en', { numeric: true })
  let result = rows
  for (const key of keys.toReversed()) {
    const letter = key.replace(/^[+-]/, '').replace('p', 'Q')
    const [, , read] = fieldOf(letter, FIELDS)
    const keyed = await mapBatches(result, async (row) => ({
      row,
      text: String(await (SORT_KEYS[letter] ?? read)(row)),
    }))
    const sign = key.startsWith('-') ? -1 : 1
    result = keyed.toSorted((one, other) => sign * compare(one.text, other.text)).map(({ row }) => row)
  }
  return result
}

function gpusText(count: number | undefined): string | undefined {
  return count ? `gres:gpu:${count}` : undefined
}

async function endTime(row: JobRow): Promise<string> {
  const [startMs, { endMs }] = await Promise.all([row.startMs(), row.times()])
  const limitMs = (await row.request())?.limitMs
  return timestamp(endMs ?? (startMs && limitMs && startMs + limitMs), 'N/A')
}

async function nodesOrReason(row: JobRow): Promise<string> {
  const reason = await row.reason()
  return row.isPending || reason !== 'None' ? `(${reason})` : (await row.nodes()).join(',')
}
