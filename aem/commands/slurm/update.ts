import type { CommandContext } from '../../../overlay/contract/index.ts'
import { updateJob, type UpdateRequest } from '../../client/index.ts'
import { slurmBytes, slurmSeconds } from '../../description/index.ts'
import { expandHostList, PRIORITY_MAX, tasksPerNode } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { usageError } from '../../slurm/index.ts'
import { actOnJobs } from './job-selection.ts'
import { asRoostError, Mutex } from '../../../overlay/index.ts'

type Translate = (value: string, job: NonNullable<Job['description']>, earlier: UpdateRequest) => UpdateRequest

/** The fields of `scontrol update`, in the order in which they apply. */
const FIELDS: Readonly<Record<string, Translate>> = {
  TimeLimit: (value) => ({ time: timeOf(value) }),
  NumCPUs: (value, { nodes }) => ({ cores: Math.ceil(integerOf(value) / nodes) }),
  MinCPUsNode: (value) => ({ cores: integerOf(value) }),
  CPUsPerTask: (value, { tasks = {}, nodes }) => ({ cores: integerOf(value) * (tasksPerNode(tasks, nodes)[0] ?? 1) }),
  MinMemoryNode: (value) => ({ memory: slurmBytes(value) }),
  MinMemoryCPU: (value, job, { cores = job.cores }) => ({ memory: slurmBytes(value) * cores }),
  Priority: (value) => ({ priority: clampPriority(integerOf(value)) }),
  Nice: (value) => ({ priority: clampPriority(0 - integerOf(value)) }),
  ArrayTaskThrottle: (value) => ({ throttle: integerOf(value) }),
  ReqNodeList: (value, job, { where = job.where }) => ({ where: withNodes(where, value, '') }),
  ExcNodeList: (value, job, { where = job.where }) => ({ where: withNodes(where, value, '!') }),
}

/** `scontrol update JobId=JOB FIELD=VALUE...`. As in Slurm, names ignore case and can be abbreviated. */
export async function updateJobs(context: CommandContext, words: readonly string[]): Promise<void> {
  const names = Object.keys(FIELDS)
  const usage = `use JobId=JOB with ${names.join(', ')}`
  const [first = '', id, ...rest] = words
  const given = new Map<string, string>()
  for (const word of /^job(id)?$/i.test(first) && id !== undefined ? [`JobId=${id}`, ...rest] : words) {
    const [, key, sign = '', value = ''] = /^([a-z]+)([+-]?)=(.*)$/is.exec(word) ?? []
    const [name, other] = ['JobId', ...names].filter((one) => key && one.toLowerCase().startsWith(key.toLowerCase()))
    if (name === undefined || other !== undefined || (sign && name !== 'TimeLimit'))
      throw usageError(`Update of this parameter is not supported: ${word}; ${usage}`)
    given.set(name, sign + value)
  }
  const ids = given.get('JobId')
  if (ids === undefined || given.size < 2) throw usageError(`No job or no changes specified; ${usage}`)
  // A controller decides one update of an array at a time.
  const mutex = new Mutex()
  await actOnJobs(context, { ids: [ids], arrays: 'whole' }, async (row) => {
    const description = await row.description()
    const request = description ? translateAll(given, description) : {}
    await mutex.run(() => updateJob(context, row.id, request))
  })
}

function translateAll(given: ReadonlyMap<string, string>, job: NonNullable<Job['description']>): UpdateRequest {
  const request: UpdateRequest = {}
  for (const [name, translate] of Object.entries(FIELDS)) {
    const value = given.get(name)
    try {
      if (value !== undefined) Object.assign(request, translate(value, job, request))
    } catch (thrown) {
      throw usageError(`${name}=${value}: ${asRoostError(thrown).message}`)
    }
  }
  return request
}

function timeOf(value: string): string {
  if (/^(unlimited|infinite|0)$/i.test(value)) return 'unlimited'
  const sign = /^[+-]/.exec(value)?.[0] ?? ''
  const seconds = slurmSeconds(value.slice(sign.length))
  if (seconds === undefined) throw usageError('expected a time such as 90 (minutes), 1:30:00, 2-12 or +30')
  return `${sign}${seconds}s`
}

function integerOf(value: string): number {
  if (!/^[+-]?\d{1,10}$/.test(value)) throw usageError('expected a whole number')
  return Number(value)
}

function clampPriority(priority: number): number {
  return Math.max(-PRIORITY_MAX, Math.min(PRIORITY_MAX, priority))
}

/** Narrows a job's condition to a list of nodes, or to all others. */
function withNodes(where: string, list: string, negation: '' | '!'): string {
  const tests = expandHostList(list).map((name) => `Name == ${JSON.stringify(name)}`)
  if (tests.length === 0) throw usageError('expected node names; to allow more nodes, use `roost job update --where`')
  return `(${where}\n) && ${negation}(${tests.join(' || ')})`
}
