import { durationText, portableDuration, printableLine } from '../../../lib/terminal/index.ts'
import type { Candidate, CommandContext } from '../../../overlay/contract/index.ts'
import { shortId, updateJob, type UpdateRequest } from '../../client/index.ts'
import { attributeWarnings, bytesText, countText } from '../../protocol/index.ts'

/** `roost job update JOB`: changes a job, and prints the values that it now has. */
export async function update(context: CommandContext, name: string, request: UpdateRequest): Promise<void> {
  const time = typeof request.time === 'string' ? request.time.replace(/\d.*/, portableDuration) : request.time
  const job = await updateJob(context, name, { ...request, time })
  const { limits, memoryBytes = 0, cores, where, priority, array } = job.description!
  const resources = [
    request.memory !== undefined && `${bytesText(memoryBytes)} of memory`,
    request.cores !== undefined && countText(cores, 'core'),
    request.where !== undefined && `where ${where}`,
    request.priority !== undefined && `priority ${priority}`,
  ].filter(Boolean)
  const values = [
    time !== undefined &&
      (limits.timeMs ? `time limit ${durationText(limits.timeMs, { unitsCount: 4 })}` : 'no time limit'),
    ...resources,
    request.throttle !== undefined && (array?.atOnce ? `${array.atOnce} at a time` : 'no throttle'),
  ]
  context.output.document(job)
  context.output.line(printableLine(`${shortId(job.id)} updated: ${values.filter(Boolean).join(', ')}`))
  if (resources.length > 0 && job.array && job.startedAtMs !== undefined)
    context.output.progress('elements that have already started keep their nodes, cores, memory and priority')
  if (request.where !== undefined) await warnOfUnknownNames(context, where)
}

async function warnOfUnknownNames({ fetch, output }: CommandContext, where: string): Promise<void> {
  const find = async (query: object, limits: object): Promise<{ candidates: Candidate[] }> => {
    const body = JSON.stringify({ ...query, ...limits })
    const response = await fetch('http://roost/find', {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body,
    })
    return { candidates: ((await response.json()) as { nodes: Candidate[] }).nodes }
  }
  for (const warning of await attributeWarnings({ where }, { list: () => [], find }))
    output.progress(warning, 'warning')
}
