import { expect, test } from 'vitest'
import { seededRng } from '../../../../overlay/index.ts'
import { drawPeerId } from '../../../../sim/engine/peer-ids.ts'
import { CatalogFixture, OTHER, OWNER, signAuthorization } from './catalog-fixture.ts'

const HEIR = drawPeerId(seededRng(2))
const coded = (code: string): unknown => expect.objectContaining({ code })

/** Returns a catalog in which each member has a private file, named after their id, in a sticky directory. */
function setUp() {
  const handovers = new Map<string, { heir: string }>()
  const fixture = new CatalogFixture({ host: { handovers: () => handovers } })
  fixture.execute({ type: 'vouch', by: HEIR, word: signAuthorization(HEIR) })
  fixture.execute({ type: 'set', place: { path: '/' }, mode: 0o1777 })
  for (const by of [OWNER, OTHER, HEIR]) {
    fixture.write(`/${by}`, 1, { by })
    fixture.execute({ type: 'set', by, place: { path: `/${by}` }, mode: 0o600 })
  }
  const follow = (): void => {
    for (const change of fixture.catalog.pendingHeirs()) fixture.execute({ type: 'set-heir', ...change })
  }
  const open = (by: string, path: string): unknown => fixture.query({ type: 'open', by, place: { path } })
  return { fixture, handovers, follow, open }
}

test("the heir owns a member's files, also in snapshots, and neither gains anything else", () => {
  const { fixture, handovers, follow, open } = setUp()
  fixture.execute({ type: 'make-snapshot', name: 'old' })
  handovers.set(OTHER, { heir: HEIR })
  follow()
  for (const path of [`/${OTHER}`, `/.snap/old/${OTHER}`])
    expect(open(HEIR, path)).toMatchObject({ entry: { owner: HEIR } })
  expect(() => open(HEIR, `/${OWNER}`)).toThrow(coded('EACCES'))
  expect(() => open(OTHER, `/${HEIR}`)).toThrow(coded('EACCES'))
  fixture.execute({ type: 'remove', by: HEIR, place: { path: `/${OTHER}` }, isDirectory: false })
  expect(fixture.catalog.pendingHeirs()).toEqual([])
})

test('a volume moves, also on a replica that was offline, and moves back when the handover is undone', () => {
  const { fixture, handovers, follow } = setUp()
  const configure = (): unknown => fixture.execute({ type: 'set-policy', by: HEIR, copiesCount: 3 })
  handovers.set(OWNER, { heir: HEIR })
  follow()
  configure()
  const replica = new CatalogFixture()
  const restore = replica.catalog.restore()
  for (const chunk of fixture.catalog.snapshot()) restore(chunk)
  expect(replica.query({ type: 'volume' })).toMatchObject({ owner: HEIR, creator: OWNER, copiesCount: 3 })
  handovers.clear()
  follow()
  expect(configure).toThrow(coded('EPERM'))
})

test('refuses a handover that is not in the roster', () => {
  const { fixture, handovers } = setUp()
  handovers.set(OWNER, { heir: HEIR })
  expect(() => fixture.execute({ type: 'set-heir', member: OWNER, heir: OTHER })).toThrow(coded('DENIED'))
})
