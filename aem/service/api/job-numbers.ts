import { RoostError } from '../../../overlay/index.ts'
import {
  elementIdOf,
  hasElement,
  indexesWithNumber,
  jobNumberOf,
  prefixOfNumber,
  submittedIdOf,
  type JobId,
} from '../../protocol/index.ts'
import type { ApiDependencies } from './context.ts'

/** How many archived jobs a lookup examines. One job in 1,024 has the right prefix, so this covers any archive. */
const CANDIDATES_COUNT_MAX = 10_000

type Dependencies = Pick<ApiDependencies, 'agent' | 'controllers' | 'logGroups' | 'archive'>

/**
 * Finds the job or array element with a number, searching the whole grid. `element` is a suffix such as `_7`, or empty.
 * Returns undefined if there is none, and throws `ID_AMBIGUOUS` if there are several. If part of the grid cannot be
 * searched, only a job that is stored on this node is returned.
 */
export async function findByNumber(number: number, element: string, node: Dependencies): Promise<JobId | undefined> {
  const { controllers } = node
  const own = await storedWithNumber(number, node)
  const query = { number, prefix: String(number), all: true }
  const { answers, unreached } = await controllers.list(query)
  const remote = answers.flatMap(({ list }) => [...list.jobs.map(({ id }) => id), ...(list.numbered ?? [])])
  const ids = [...new Set([...own, ...remote])].filter(
    (id) => matches(id, number) && (element === '' || id === submittedIdOf(id)),
  )
  const [id, other] = ids
  if (other !== undefined)
    throw new RoostError('ID_AMBIGUOUS', `several jobs have the number ${number}`, {
      data: { ids: ids.slice(0, 10) },
      hint: `use one of their ids: ${ids.slice(0, 10).join(', ')}`,
    })
  const hasOutage = unreached.some(({ code }) => code === 'PEER_UNREACHABLE' || code === 'CALL_TIMEOUT')
  if (id !== undefined && hasOutage && !own.includes(id))
    throw new RoostError('PEER_UNREACHABLE', `some nodes could not be searched for job number ${number}`, {
      hint: `if you mean job ${id}, use that id`,
    })
  return id && id + element
}

/** Returns the jobs and elements with this number that this node controls, replicates or has archived. */
export async function storedWithNumber(number: number, { agent, logGroups, archive }: Dependencies): Promise<JobId[]> {
  const prefix = prefixOfNumber(number)
  const candidates = new Set([
    ...agent.views().map(({ id }) => id),
    ...logGroups.ids(prefix),
    ...(await archive.ids(prefix, CANDIDATES_COUNT_MAX)),
  ])
  const found = [...candidates].filter((id) => matches(id, number))
  for (const id of candidates) {
    if (!id.startsWith(prefix)) continue
    const { array } = (agent.view(id) ?? logGroups.view(id) ?? (await agent.find(id))).description
    for (const index of indexesWithNumber(id, number))
      if (array && hasElement(array, index)) found.push(elementIdOf(id, index))
  }
  return found
}

/** Ten digits can also be the beginning of an id. */
function matches(id: JobId, number: number): boolean {
  return jobNumberOf(id) === number || id.startsWith(String(number))
}
