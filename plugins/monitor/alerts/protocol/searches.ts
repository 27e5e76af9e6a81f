import type { Nodes } from '../../../../overlay/index.ts'
import { CHANNELS_ATTRIBUTE, type AlertPorts } from './ports.ts'

const timeoutMs = 3_000
const BRIDGES_COUNT = 2

/** Implements the ports that search for nodes. */
export function searchesOf(nodes: Nodes): Pick<AlertPorts, 'measure' | 'findInOtherCells'> {
  return {
    async measure(ids) {
      return (await nodes.find({ where: 'true', count: ids.length }, { timeoutMs, among: new Set(ids) })).candidates
    },
    async findInOtherCells() {
      if (!nodes.hasSeveralCells?.()) return []
      const except = new Set(nodes.list().map(({ id }) => id))
      const query = { where: `${CHANNELS_ATTRIBUTE} =!= undefined`, count: BRIDGES_COUNT }
      return (await nodes.find(query, { timeoutMs, except })).candidates.map(({ id }) => id)
    },
  }
}
