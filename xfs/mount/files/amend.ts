import { setTimeout as sleep } from 'node:timers/promises'
import { backoffMs } from '../../../overlay/index.ts'
import {
  ATTESTED_COUNT_MAX,
  attestedOf,
  BLOCK_STORES_COUNT_MAX,
  COPIES_COUNT_MAX,
  type Attested,
  type MountChange,
} from '../../protocol/index.ts'
import { errnoOf } from '../fuse/index.ts'
import { writable, type Inode, type Session } from '../session/index.ts'
import type { Piece } from './saved-contents.ts'

/** The delay between attempts to append while it is another mount's turn. It doubles up to the maximum. */
const TURN_MS = 20
const TURN_MS_MAX = 500

type Fields = Omit<Extract<MountChange, { readonly type: 'amend' }>, 'type' | 'place' | 'pieces' | keyof Attested>

/** Commits any number of stored chunks to a file at once, and returns its new version. */
export async function amend(
  { queue }: Session,
  inode: Inode,
  pieces: readonly Piece[],
  fields: Fields,
): Promise<number> {
  const draft: { map?: number } = {}
  const unsent = [...pieces]
  try {
    let placed = takePlaced(unsent)
    for (; unsent.length > 0; placed = takePlaced(unsent))
      draft.map = await queue.add({ type: 'draft', ...draft, ...placed, untilMs: fields.untilMs })
    for (let retry = 0; ; retry++)
      try {
        return await queue.add({ type: 'amend', place: writable(inode.id), ...fields, ...draft, ...placed }, [inode])
      } catch (thrown) {
        if (errnoOf(thrown) !== 'EAGAIN') throw thrown
        await sleep(backoffMs(retry, TURN_MS, TURN_MS_MAX))
      }
  } catch (thrown) {
    // The next attempt cannot reuse the draft, because appended chunks move.
    if (draft.map !== undefined) queue.add({ type: 'abandon', map: draft.map }).catch(() => {})
    throw thrown
  }
}

/** Removes as many pieces as fit in one change. */
function takePlaced(pieces: Piece[]): Attested & { readonly pieces: readonly number[] } {
  const objects = pieces.slice(0, ATTESTED_COUNT_MAX).map(([, object]) => object)
  const stores = new Set(objects.flatMap((object) => [...object.stores.keys()]))
  // A proof is as large as several signatures.
  const countMax = objects.filter(({ proof }) => proof).length > 1 ? ATTESTED_COUNT_MAX / 2 : ATTESTED_COUNT_MAX
  const taken = pieces.splice(
    0,
    stores.size <= BLOCK_STORES_COUNT_MAX ? countMax : BLOCK_STORES_COUNT_MAX / COPIES_COUNT_MAX,
  )
  return { pieces: taken.map(([index]) => index), ...attestedOf(taken.map(([, object]) => object)) }
}
