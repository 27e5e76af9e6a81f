import { expect, test } from 'vitest'
import { RoostError } from '../../../../overlay/index.ts'
import { Volumes, type CatalogReply, type DataHost } from '../../../../xfs/protocol/index.ts'
import { CatalogFixture, OTHER, OWNER, signAuthorization } from '../catalog/catalog-fixture.ts'

const [OLDER, YOUNGER] = ['volume.home.bbbbbbbbbbbb', 'volume.home.aaaaaaaaaaaa']
const [OLDER_ID, YOUNGER_ID] = ['home-000000000000', 'home-111111222222']

/** Returns two catalogs named `home`, and a function that starts a node with a replica of one or neither. */
function split() {
  const catalogs = new Map([OLDER, YOUNGER].map((group) => [group, new CatalogFixture()]))
  const younger = catalogs.get(YOUNGER)!
  younger.execute({ type: 'remove-volume', id: OLDER_ID })
  younger.execute({
    ...{ type: 'found', by: OTHER, id: YOUNGER_ID, word: signAuthorization(OTHER, { atMs: 2 }), createdMs: 5 },
    ...{ secret: new Uint8Array(16), copiesCount: 1, quorumCount: 1 },
  })
  const nodeWith = (own?: string): Volumes => {
    const groups = {
      list: () => (own ? [{ id: own, kind: 'volume', name: 'home' }] : []),
      async find(_kind: string, { onShared }: { onShared?: (name: string, ids: string[]) => void }) {
        onShared?.('home', [OLDER, YOUNGER])
        return ['home']
      },
      client: (_kind: string, name: string, _reply: unknown, { id = own }: { id?: string }) => ({
        async read(query: never): Promise<CatalogReply> {
          if (name !== 'home') throw new RoostError('GROUP_UNREACHABLE', 'not found')
          if (id === undefined) throw new RoostError('CONFLICT', '2 groups', { data: { ids: [OLDER, YOUNGER] } })
          const catalog = catalogs.get(id)
          if (!catalog) throw new RoostError('GROUP_UNREACHABLE', 'silent', { data: { group: id } })
          return catalog.query(query)
        },
      }),
    }
    const host = { groups, runtime: { nowMs: 0 }, nodes: { list: () => [], watch() {} }, log: { debug() {} } }
    return new Volumes(host as unknown as DataHost)
  }
  return { catalogs, younger, nodeWith }
}

const idAt = async (volumes: Volumes, name: string): Promise<string> => (await volumes.of(name).info()).id

test('a shared name means the older volume, and each is reached by a derived name and by its id', async () => {
  const { nodeWith } = split()
  for (const own of [undefined, OLDER]) {
    expect(await idAt(nodeWith(own), 'home')).toBe(OLDER_ID)
    const volumes = nodeWith(own)
    expect([await idAt(volumes, 'home-222222'), await idAt(volumes, 'home-000000')]).toEqual([YOUNGER_ID, OLDER_ID])
    expect((await volumes.ofId(YOUNGER_ID).info()).id).toBe(YOUNGER_ID)
    expect((await volumes.probeAll()).volumes).toEqual(expect.arrayContaining(['home', 'home-222222']))
    expect(volumes.clashes.list()).toMatchObject([{ name: 'home', volumes: [{ owner: OWNER }, { owner: OTHER }] }])
  }
})

test('a node with a replica of the younger volume refuses the name, also while the older is away', async () => {
  const { catalogs, nodeWith } = split()
  const volumes = nodeWith(YOUNGER)
  await volumes.clashes.search()
  expect((await volumes.ofId(OLDER_ID).info()).id).toBe(OLDER_ID)
  catalogs.delete(OLDER)
  await volumes.clashes.search()
  await expect(idAt(volumes, 'home')).rejects.toMatchObject({ hint: expect.stringContaining('home-222222') })
  expect((await volumes.ofReplica('home').info()).id).toBe(YOUNGER_ID)
})

test('the name passes to the volume that remains', async () => {
  const { catalogs, nodeWith } = split()
  const nodes = [undefined, OLDER, YOUNGER].map((own) => nodeWith(own))
  for (const volumes of nodes) await volumes.clashes.search()
  catalogs.get(OLDER)!.execute({ type: 'remove-volume', id: OLDER_ID })
  for (const volumes of nodes) {
    await volumes.clashes.search()
    expect([await idAt(volumes, 'home'), volumes.clashes.list()]).toEqual([YOUNGER_ID, []])
  }
})

test("a catalog accepts a signature for its own volume's derived name only", () => {
  const { younger } = split()
  const vouch = (volume: string): unknown =>
    younger.execute({ type: 'vouch', word: signAuthorization(OWNER, { volume, atMs: 9 }), isDerived: true })
  expect(() => vouch('home-000000')).toThrow(expect.objectContaining({ code: 'SIGNATURE_INVALID' }))
  expect(vouch('home-222222')).toEqual({ type: 'done' })
})
