import type { Host } from '../../overlay/contract/index.ts'
import type { MonitorPart } from '../shared/index.ts'
import type { LocalHistory } from './local-history.ts'

/** Returns the history of a node that records nothing. */
export function startHistory(_host: Host): LocalHistory & MonitorPart {
  return { latest: () => [], rows: () => [], subscribe: () => () => {} }
}
