import type { CommandContext } from '../../../overlay/contract/index.ts'
import { durationText } from '../../../lib/terminal/index.ts'
import type { AvoidedNodes } from '../../service/index.ts'
import { fetchNode, requestJson, shortId } from '../../client/index.ts'

/**
 * `roost node forgive NODE...`: removes nodes from this machine's blocklist of nodes on which jobs have failed. Without
 * arguments, prints the blocklist.
 */
export async function forgive(context: CommandContext, names: readonly string[]): Promise<void> {
  const { output } = context
  for (const name of names) {
    const { id } = await fetchNode(context, name)
    const { wasAvoided } = await requestJson<{ wasAvoided: boolean }>(context, `/avoided/${id}`, { method: 'DELETE' })
    output.progress(wasAvoided ? `removed ${name} from the blocklist` : `${name} was not on the blocklist`)
  }
  const avoided = await requestJson<AvoidedNodes>(context, '/avoided')
  output.document(avoided)
  if (names.length > 0) return
  if (avoided.nodes.length === 0) return output.progress('the blocklist is empty')
  const rows = avoided.nodes.map(({ id, name, jobs, leftMs }) => ({
    node: shortId(id),
    name,
    for: durationText(leftMs),
    jobs: jobs.map(shortId).join(' '),
  }))
  output.table(rows, ['node', 'name', 'for', 'jobs'])
}
