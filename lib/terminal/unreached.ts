import type { Output, UnreachedNode } from '../../overlay/contract/index.ts'
import { oneLine } from './confirm.ts'

const NAMED_COUNT_MAX = 5

/** Warns about the nodes that a result lacks, with one line for each reason. */
export function warnMissingNodes(output: Pick<Output, 'progress'>, unreached: readonly UnreachedNode[] = []): void {
  for (const [reason, nodes] of Map.groupBy(unreached, (node) => node.reason)) {
    const names = nodes.slice(0, NAMED_COUNT_MAX).map(({ name }) => name)
    const rest = nodes.length > names.length ? ` and ${nodes.length - names.length} more` : ''
    output.progress(oneLine(`no data from ${names.join(', ')}${rest}: ${reason}`), 'warning')
  }
}
