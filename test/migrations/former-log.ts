import { GENERATION_STRIDE, pick, seededRng } from '../../overlay/index.ts'
import { cryptoOf, MIB, OTHER, OWNER, signAuthorization, STORE, VO } from '../xfs/protocol/catalog/catalog-fixture.ts'

export const HOST = {
  runtime: { self: STORE, wallMs: 0, nowMs: 0, crypto: cryptoOf(STORE) },
  vo: VO,
  policy: { authorize: () => {} },
  members: () => [STORE],
  health: () => undefined,
  damaged: () => {},
  requestRepair: () => {},
}

const ID = 'home-000000000000'
const PATHS = ['/a', '/b', '/d', '/d/a', '/d/b', '/e', '/e/a']

/** Returns the log of a volume that starts in format 1, and meets every rule that a later format has changed. */
export function formerLog(seed: number): any[] {
  const rng = seededRng(seed)
  const any = <One>(...all: One[]): One => pick(all, rng)!
  const place = () => ({ path: any(...PATHS) })
  const data = (sizeBytes: number) => ({
    stores: [STORE],
    extents: [{ hash: String(rng.below(9)).repeat(64), bytes: sizeBytes, stores: [0] }],
  })
  const write = (sizeBytes = any(3, MIB)) => ({
    type: 'write',
    place: place(),
    mode: any(0o444, 0o644, 0o600),
    sizeBytes,
    ...data(sizeBytes),
  })
  const remove = () => ({ type: 'remove', place: place(), isDirectory: rng.below(4) === 0, remover: 7 })
  const tree = () =>
    any<() => object>(
      () => ({ type: 'make-directory', place: { path: any('/d', '/e') }, mode: any(0o777, 0o750) }),
      () => ({ type: any('rename', 'link'), from: place(), to: place() }),
      remove,
    )()
  /** The commands of each format. */
  const commands: (() => object)[][] = [
    [
      write,
      write,
      write,
      tree,
      tree,
      tree,
      () => ({ type: 'batch', changes: [tree(), tree()] }),
      () => ({ type: 'copy', from: place(), to: place() }),
      () => ({ type: 'set', place: place(), mode: any(0o700, 0o777, 0o755) }),
      () => ({
        type: 'set-access',
        place: { path: '/d' },
        changes: [{ of: 'member', member: OTHER, isDefault: true, rights: 7 }],
      }),
      () => ({ type: any('pin', 'set-lifetime'), place: place(), forMs: any(1, 30_000) }),
      () => ({ type: 'unpin', place: place(), isAll: true }),
      () => ({ type: 'set-policy', copiesCount: any(1, 2, 3) }),
      () => ({ type: any('make-snapshot', 'remove-snapshot'), name: any('one', 'two') }),
      () => ({ type: 'tidy' }),
    ],
    [
      () => ({
        type: 'put-key',
        key: any('a', 'd/a'),
        sizeBytes: 3,
        source: { type: 'data', ...data(3) },
        modifiedMs: 5,
        note: { tag: any('x', 'y') },
      }),
      () => ({
        type: 'put-key',
        key: 'k',
        sizeBytes: 3,
        source: { type: 'data', ...data(3) },
        modifiedMs: 5,
        note: { tag: any('x', 'y') },
      }),
      () => ({ type: 'delete-key', key: any('a', 'e/a') }),
      () => ({ type: 'purge', id: ID, keptMs: any(0, 0, 1_000) }),
      () => ({ type: 'upgrade', format: 3 }),
    ],
    [
      () => ({ type: 'set-policy', trashMs: 600_000 }),
      () => ({
        type: 'undelete',
        place: { path: '/' },
        ids: Array.from({ length: 60 }, (_, back) => Math.max(1, index + 20 - back)),
        movesAside: true,
      }),
    ],
    [() => ({ type: 'upgrade', format: 5 })],
    [() => ({ type: 'upgrade', format: 6 })],
  ]

  const entries: any[] = []
  let index = 0
  const log = (command: object): void => {
    index++
    const sent = { by: OWNER, atMs: 1_000 * entries.length, ...command }
    const head = { index, term: 1, atMs: 1_000 * entries.length }
    entries.push({ ...head, type: 'command', peer: STORE, session: 1, sequence: index, settled: index, command: sent })
  }
  entries.push({ index: ++index, term: 1, atMs: 0, type: 'open', peer: STORE })
  log({
    type: 'found',
    id: ID,
    word: signAuthorization(OWNER),
    secret: new Uint8Array(16),
    copiesCount: 2,
    quorumCount: 1,
  })
  log({ type: 'vouch', by: OTHER, word: signAuthorization(OTHER) })
  for (let stage = 1; stage <= 1 + (seed % commands.length); stage++)
    for (let count = 0; count < 120; count++) {
      // A recovery continues the log in a new generation.
      if (count === 20 && stage === 1 && seed % 3 === 0) index = GENERATION_STRIDE
      log({ ...any(...commands.slice(0, stage).flat())(), ...(rng.below(8) === 0 && { by: OTHER }) })
    }
  return entries
}
