/**
 * A restored node has lost the ends of its chains. It writes new chains, so that it never signs an index twice, and
 * fetches the lost batches from its peers, so that verification does not report them as deleted.
 */
import type { PeerId } from '../env/index.ts'
import { partsOfChain } from './batch.ts'
import type { ChainStore } from './chain-store.ts'
import { PAGE_CHARS, PAGE_COUNT_MAX, type AuditEnv, type AuditReply, type AuditRequest } from './messages.ts'

const ASK_MS_MAX = 10_000

/** Returns what a restored node adds to the kinds of its chains: the time of the restore, in letters. */
export function chainSuffixOf(restoredAtMs: number | undefined): string {
  return (
    restoredAtMs
      ?.toString(26)
      .replace(/\d/g, (digit) => 'qrstuvwxyz'.charAt(Number(digit)))
      .slice(-10) ?? ''
  )
}

/** Returns the next page of the sender's own batches. */
export async function answerReclaim(
  store: ChainStore,
  from: PeerId,
  request: AuditRequest & { type: 'reclaim' },
): Promise<AuditReply> {
  const lines: string[] = []
  let chars = 0
  for (const chain of (await store.chains()).filter(
    (name) => name >= request.chain && partsOfChain(name).node === from,
  )) {
    for await (const { line } of store.oldestFirst(chain, chain === request.chain ? request.index : 0))
      if (lines.push(line) === PAGE_COUNT_MAX || (chars += line.length) >= PAGE_CHARS) break
    if (lines.length > 0) break
  }
  return { type: 'batches', lines }
}

/** Fetches this node's batches that a peer has and this node lacks. */
export async function reclaimFrom(peer: PeerId, env: AuditEnv, store: ChainStore): Promise<void> {
  for (let cursor = { chain: '', index: 0 }; ;) {
    const reply = await env.call(peer, { type: 'reclaim', ...cursor }, { timeoutMs: ASK_MS_MAX })
    const batches = reply.type === 'batches' ? reply.lines.flatMap((line) => store.signer.open(line) ?? []) : []
    const chain = batches[0]?.chain ?? ''
    if (partsOfChain(chain).node !== env.self || chain < cursor.chain) return
    await store.keep(
      chain,
      batches.filter((batch) => batch.chain === chain),
    )
    const index = await store.nextOf(chain)
    if (chain === cursor.chain && index <= cursor.index) return
    cursor = { chain, index }
  }
}
