import { createHash, randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { signStatement } from '../../../node/keys/index.ts'
import { HeldOffer } from '../../../node/upgrade/held-offer.ts'
import { OFFER_ACTION, PART_BYTES } from '../../../node/upgrade/messages.ts'
import { PackageStore } from '../../../node/upgrade/package-store.ts'
import { isUpgrade } from '../../../node/upgrade/running-build.ts'
import { SLOW } from '../../support/long-test.ts'
import { temporaryDirectory } from '../data/temporary.ts'
import { DAY_MS, grid, MINUTE_MS, type TestMachine } from '../vo/grid.ts'

const contents = randomBytes(2 * PART_BYTES + 5)
const sha256 = createHash('sha256').update(contents).digest('hex')
const tarball = { platform: 'linux-amd64', format: 'tar.gz', sha256, bytes: contents.length }
const buildOf = (version: string) => ({ version, protocolVersion: 2, packages: [tarball] })
const nothing = (): void => {}

async function offers() {
  const at = await grid()
  const directory = temporaryDirectory()
  const log = { debug: nothing, info: nothing, warn: nothing, error: nothing }
  const open = (trust = at.vo.trust) => new HeldOffer(directory, { trust, wallMs: () => at.clock.wallMs, log })
  const sign = (version: string | undefined, by: TestMachine = at.first, aheadMs = 0) => {
    const body = version ? { build: buildOf(version) } : {}
    at.clock.wallMs += MINUTE_MS
    return signStatement(
      by.user,
      at.vo.fingerprint,
      { action: OFFER_ACTION, body },
      { wallMs: at.clock.wallMs + aheadMs },
    )
  }
  return { at, open, sign }
}

describe('the held offer', SLOW, () => {
  test('is not replaced by a replayed one, even after a withdrawal and a restart', async () => {
    const { open, sign } = await offers()
    const [first, second, withdrawal] = [await sign('0.6.0'), await sign('0.7.0'), await sign(undefined)]
    const held = open()
    expect([await held.accept(second), await held.accept(first), await held.accept(second)]).toEqual([
      true,
      false,
      false,
    ])
    expect(open().current?.build?.version).toBe('0.7.0')
    await held.accept(withdrawal)
    const restarted = open()
    expect(await restarted.accept(second)).toBe(false)
    expect(restarted.current?.build).toBeUndefined()
  })

  test("refuses a member's offer, a changed one and one from the future", async () => {
    const { at, open, sign } = await offers()
    const held = open()
    await expect(held.accept(await sign('0.6.0', (await at.joined()).at))).rejects.toThrow('Bea is not an admin')
    const signed = await sign('0.6.0')
    const changed = { ...signed, statement: { ...signed.statement, body: { build: buildOf('0.6.1') } } }
    await expect(held.accept(changed)).rejects.toMatchObject({ code: 'SIGNATURE_INVALID' })
    await expect(held.accept(await sign('0.6.0', at.first, DAY_MS))).rejects.toThrow('in the future')
    expect(held.current).toBeUndefined()
  })

  test("outlasts its signer's certificate, but not the role", async () => {
    const { at, open, sign } = await offers()
    const bea = await at.joined()
    const member = { id: bea.at.user.id, name: 'Bea' }
    await at.vo.admin.setRole(member, 'admin')
    const signed = await sign('0.6.0', bea.at)
    const held = open()
    await held.accept(signed)
    at.clock.wallMs += 100 * DAY_MS
    expect(held.verify(signed)).toEqual(member)
    await at.vo.admin.setRole(member, 'member')
    expect(() => held.verify(signed)).toThrow('Bea is not an admin')
  })

  test('does not follow a machine into another grid', async () => {
    const { open, sign } = await offers()
    await open().accept(await sign('0.6.0'))
    expect(open((await grid()).vo.trust).current).toBeUndefined()
  })
})

test.each([
  ['a later version', { version: '0.10.0' }, 0, true],
  ['an earlier version', { version: '0.8.9' }, 2, false],
  ['another build that was offered after the installation', { commit: 'b' }, 2, true],
  ['another build that was offered before it', { commit: 'b' }, 0, false],
  ['the running commit', { commit: 'a' }, 2, false],
])('tells whether %s is an upgrade', (_name, change, offeredAtMs, expected) => {
  const running = { version: '0.9.0', commit: 'a', entry: '/usr/lib/roost/dist/roost.js', installedAtMs: 1 }
  expect(isUpgrade({ ...buildOf('0.9.0'), ...change }, offeredAtMs, running)).toBe(expected)
})

describe('a download', () => {
  const readPart = async (offset: number) => contents.subarray(offset, offset + PART_BYTES)

  test('continues where it was interrupted', async () => {
    const store = new PackageStore(temporaryDirectory())
    const lost = store.download(tarball, (offset) => (offset > 0 ? Promise.reject(new Error('lost')) : readPart(0)))
    await expect(lost).rejects.toThrow('lost')
    expect(store.has(tarball)).toBe(false)
    const offsets: number[] = []
    await store.download(tarball, (offset) => {
      offsets.push(offset)
      return readPart(offset)
    })
    expect(offsets).toEqual([PART_BYTES, 2 * PART_BYTES])
    expect(readFileSync(store.pathOf(tarball)).equals(contents)).toBe(true)
  })

  test.each([0, PART_BYTES])('keeps nothing of wrong parts of %i bytes', async (bytes) => {
    const store = new PackageStore(temporaryDirectory())
    await expect(store.download(tarball, async () => new Uint8Array(bytes))).rejects.toMatchObject({
      code: 'CHECKSUM_MISMATCH',
    })
    expect(store.has(tarball)).toBe(false)
    await store.download(tarball, readPart)
    expect(await store.verify(tarball)).toBe(true)
  })
})
