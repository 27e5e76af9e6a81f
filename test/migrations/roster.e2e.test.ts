import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, rmdirSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import { RosterMigration } from '../../migrations/roster/index.ts'
import { enrolmentRequestOf } from '../../migrations/roster/enrolment.ts'
import { encode } from '../../node/codec/index.ts'
import {
  createCrypto,
  generateKey,
  sha256,
  signStatement,
  storeMemberCertificate,
  type Key,
} from '../../node/keys/index.ts'
import { createAuthority } from '../../node/vo/authority.ts'
import { CredentialFiles, foundRoster, joinWithTicket, loadVo, type Vo } from '../../node/vo/index.ts'
import { CERTIFICATE_MS, formatTicket, RoostError, type Plain } from '../../overlay/index.ts'
import { MemoryLog } from '../node/net/grid.ts'
import { addressesOf, Clock, DAY_MS, machine, overTheWire, requestTo, type TestMachine } from '../node/vo/grid.ts'
import { issuedBy } from '../node/vo/odd-certificates.ts'

const POLICY = 'forbid (principal, action, resource);'
const coded = (code: string): unknown => expect.objectContaining({ code })

interface Node {
  readonly at: TestMachine
  readonly vo: Vo
  readonly migration: RosterMigration
}

/** Writes the files of a grid of release 0.1, and starts its machines as today's daemon does. */
async function releasedGrid() {
  const clock = new Clock()
  const key = generateKey()
  const { certificate: authority, fingerprint } = await createAuthority(key, { name: 'lab', wallMs: clock.wallMs })
  const first = await machine(clock)
  const running = new Map<string, Node | 'old release'>()

  const add = async (name: string, at?: TestMachine): Promise<TestMachine> => {
    at ??= await machine(clock)
    const { wallMs } = clock
    await storeMemberCertificate(
      at.user,
      fingerprint,
      await issuedBy(key, at.user.key, { role: 'member', name, wallMs }),
    )
    const node = await issuedBy(key, at.nodeKey, { role: 'node', name: at.nodeKey.id, wallMs })
    const contact = { authorityPeer: first.nodeKey.id, authorityAddresses: addressesOf(first) }
    await new CredentialFiles(at.data).store({ authority, node, ...contact })
    return at
  }
  await add('Ada', first)
  await new CredentialFiles(first.data).storeAuthorityKey(key)

  const start = async (at: TestMachine): Promise<Node> => {
    const vo = (await loadVo(at))!
    const migration = await RosterMigration.open(vo, at, new MemoryLog())
    onTestFinished(() => migration.stop())
    const requestJoin = async ([address]: readonly string[], request: Plain) => {
      const peer = running.get(address!)
      if (!peer) throw new RoostError('PEER_UNREACHABLE', 'nobody listens there')
      if (peer === 'old release') throw new RoostError('PROTOCOL_UNKNOWN', 'the peer has another version')
      const reply = await peer.migration.answer(at.nodeKey.id, overTheWire(request))
      return { peer: peer.at.nodeKey.id, reply: overTheWire(reply) }
    }
    await migration.enrol({ requestJoin, know: () => {}, connect: async () => {} }, [], [])
    const node = { at, vo, migration }
    running.set(addressesOf(at)[0]!, node)
    return node
  }
  return { clock, key, fingerprint, first, running, add, start }
}

function storePolicy({ data }: TestMachine, authority: Key): Promise<void> {
  const policy = { edition: 7, policy: POLICY }
  const signature = createCrypto(authority).sign('roost/charter/1', policy)
  return data.store('node').put('charter', encode({ ...policy, signature }))
}

function enrol(applicant: Node, host: Node, change: object = {}): Promise<Plain> {
  const request = { ...(enrolmentRequestOf(applicant.vo, applicant.at) as object), ...change }
  return host.migration.answer(applicant.at.nodeKey.id, request)
}

function admit(host: Node, guest: Node): void {
  host.vo.admission.check(guest.at.nodeKey.id, overTheWire(guest.vo.admission.present()))
}

describe('the first machine', () => {
  test('founds the roster with the policy and the unexpired tickets, or not at all', async () => {
    const { clock, key, fingerprint, first, start } = await releasedGrid()
    await storePolicy(first, key)
    const storeTicket = async (stored: object): Promise<string> => {
      const secret = Uint8Array.from(randomBytes(16))
      const expiresAtMs = clock.wallMs + DAY_MS
      await first.data
        .store('tickets')
        .put(Buffer.from(sha256(secret)).toString('hex'), encode({ expiresAtMs, ...stored }))
      return formatTicket({ name: 'lab', fingerprint, secret, expiresAtMs, addresses: addressesOf(first) })
    }
    const open = await storeTicket({})
    const used = await storeTicket({ usedBy: {} })
    const expired = await storeTicket({ expiresAtMs: clock.wallMs })

    const interrupted = (await loadVo(first))!
    mkdirSync(first.data.file('vo/roster'))
    await expect(RosterMigration.open(interrupted, first, new MemoryLog())).rejects.toThrow()
    rmdirSync(first.data.file('vo/roster'))
    await start(first)
    const { vo } = await start(await first.restarted())
    expect(vo.roster.entries.map(({ act }) => act?.type)).toEqual(['found', 'policy', 'ticket', 'ticket'])
    expect(vo.roster.view.policy).toMatchObject({ edition: 7, text: POLICY })
    expect(vo.roster.view.policy?.names).toBeUndefined()
    expect(vo.member).toEqual({ id: first.user.id, name: 'Ada' })

    const at = await machine(clock)
    const join = (ticket: string): Promise<Vo> => joinWithTicket(at, { ticket, request: requestTo(vo, at) })
    await expect(join(used)).rejects.toThrow(coded('TICKET_USED'))
    await expect(join(expired)).rejects.toThrow(coded('TICKET_UNKNOWN'))
    await join(open)
  })

  test("ignores another grid's policy, and founds the roster although its certificates have expired", async () => {
    const { clock, first, start } = await releasedGrid()
    await storePolicy(first, generateKey())
    clock.wallMs += 100 * DAY_MS
    const node = await start(first)
    expect(node.vo.roster.view.policy).toBeUndefined()
    admit(node, node)
  })

  test('copies the policy that an earlier founding left out, but does not bring back a replaced one', async () => {
    const { key, first, start } = await releasedGrid()
    await storePolicy(first, key)
    await foundRoster((await loadVo(first))!, first, { authorityKey: key, terms: {} })
    const { vo } = await start(first)
    expect(vo.roster.view.policy?.text).toBe(POLICY)
    await vo.admin.setPolicy({ edition: 8, text: '', names: [] })
    expect((await start(first)).vo.roster.view.policy?.text).toBe('')
  })

  test('is replaced with its key only if it does not answer and no node has a roster', async () => {
    const { key, first, running, add, start } = await releasedGrid()
    const bea = await start(await add('Bea'))
    await storePolicy(bea.at, key)
    running.set(addressesOf(first)[0]!, 'old release')
    await expect(bea.migration.foundWith(key, 'Bea')).rejects.toThrow('still running')
    expect(existsSync(bea.at.data.file('vo/authority.key'))).toBe(false)
    running.delete(addressesOf(first)[0]!)

    const carl = await add('Carl')
    const reserve = [{ peer: bea.at.nodeKey.id, addresses: addressesOf(bea.at) }]
    await carl.data.store('node').put('discovery', encode({ sequence: 1, reserve }))
    const waiting = await start(carl)
    await bea.migration.foundWith(key, 'Bea')
    expect(bea.vo.roster.view.roleOf(bea.at.user.id)).toBe('admin')
    await expect(waiting.migration.foundWith(key, 'Carl')).rejects.toThrow('never had one')
    expect(waiting.vo.roster.view.policy?.text).toBe(POLICY)
  })
})

describe('another machine', () => {
  test('admits no peer and serves no volume without a roster, and says what to upgrade', async () => {
    const { add, start } = await releasedGrid()
    const bea = await start(await add('Bea'))
    const carl = await start(await add('Carl'))
    expect(() => admit(bea, carl)).toThrow(coded('CREDENTIAL_INVALID'))
    await expect(enrol(carl, bea)).rejects.toThrow(coded('NOT_ADMITTED'))
    expect(() => bea.vo.requireAccess(bea.at.user.id)).toThrow(coded('AUTHORITY_UNREACHABLE'))
    expect(bea.migration.check()).toMatchObject({
      state: 'failed',
      hint: expect.stringContaining('upgrade roost on the machine that created the grid'),
    })
  })

  test('enrols once, at any member, and then renews its certificates alone', async () => {
    const { clock, first, add, start } = await releasedGrid()
    const carl = await start(await add('Carl'))
    const ada = await start(first)
    const bea = await start(await add('Bea'))
    expect(bea.migration.check()).toBeUndefined()
    expect(ada.vo.roster.view.members.get(bea.at.user.id)).toMatchObject({ name: 'Bea', invitedBy: new Set() })
    expect(() => admit(bea, carl)).toThrow(coded('CREDENTIAL_INVALID'))
    expect(bea.vo.admission.answerPull(carl.at.nodeKey.id, { buckets: [], from: 0 })).toEqual({ statements: [] })
    await enrol(carl, bea)
    await enrol(carl, bea)
    expect(bea.vo.roster.entries.map(({ act }) => act?.type)).toEqual(['found', 'admit', 'admit'])
    expect(bea.vo.roster.view.nodes.get(carl.at.nodeKey.id)?.owners).toEqual(new Set([carl.at.user.id]))
    admit(bea, carl)
    clock.wallMs += 400 * DAY_MS
    admit(ada, await start(await bea.at.restarted()))
  })

  test('also asks a node of its grid that has tried to connect', async () => {
    const { key, first, running, add, start } = await releasedGrid()
    const carl = await start(await add('Carl'))
    await start(first)
    const bea = await start(await add('Bea'))
    running.clear()
    running.set(`/p2p/${bea.at.nodeKey.id}`, bea)
    carl.migration.noteCaller(bea.at.nodeKey.id, bea.vo.admission.present())
    await expect(carl.migration.foundWith(key, 'Carl')).rejects.toThrow('never had one')
    expect(carl.migration.check()).toBeUndefined()
  })

  test('cannot enrol with an expired certificate, but can join again with a ticket', async () => {
    const { clock, first, add, start } = await releasedGrid()
    const at = await add('Bea')
    const ada = await start(first)
    clock.wallMs += CERTIFICATE_MS + DAY_MS
    const bea = await start(at)
    await expect(enrol(bea, ada)).rejects.toThrow(coded('CREDENTIAL_EXPIRED'))
    expect(bea.migration.check()?.hint).toContain('roost join TICKET')
    const { ticket } = await ada.vo.issueTicket({ addresses: addressesOf(first) })
    await joinWithTicket(at, { ticket, request: requestTo(ada.vo, at) })
    admit(ada, await start(at))
  })

  test.each([
    ['its node', ({ at }: Node) => at.nodeKey.id, 'CREDENTIAL_REVOKED'],
    ['its user', ({ at }: Node) => at.user.id, 'CREDENTIAL_REVOKED'],
    ['the authority', ({ vo }: Node) => vo.authorityId, 'CREDENTIAL_INVALID'],
  ])('cannot enrol once %s is revoked', async (_, keyOf, code) => {
    const { first, add, start } = await releasedGrid()
    const bea = await start(await add('Bea'))
    const ada = await start(first)
    await ada.vo.admin.revoke([keyOf(bea)])
    await expect(enrol(bea, ada)).rejects.toThrow(coded(code))
    expect(ada.vo.roster.view.nodes.size).toBe(1)
  })

  test("cannot enrol with its own signature, another's certificate, another name or without a proof", async () => {
    const { clock, first, add, start } = await releasedGrid()
    const bea = await start(await add('Bea'))
    const carl = await start(await add('Carl'))
    const ada = await start(first)
    const { nodeKey, user } = bea.at
    const { wallMs } = clock
    const own = enrolmentRequestOf(bea.vo, bea.at) as { user: object }
    const other = enrolmentRequestOf(carl.vo, carl.at) as Record<string, Plain>
    for (const change of [
      { fingerprint: '0'.repeat(64) },
      { nodeCertificate: await issuedBy(nodeKey, nodeKey, { role: 'node', name: nodeKey.id, wallMs }) },
      { memberCertificate: await issuedBy(user.key, user.key, { role: 'member', name: 'Bea', wallMs }) },
      { nodeCertificate: other['nodeCertificate'] },
      { memberCertificate: other['memberCertificate'] },
      { memberCertificate: undefined },
      { user: { ...own.user, name: 'Ada' } },
    ])
      await expect(enrol(bea, ada, change)).rejects.toThrow(coded('CREDENTIAL_INVALID'))
    const borrowed = { user: other['user'], memberCertificate: other['memberCertificate'] }
    await expect(enrol(bea, ada, borrowed)).rejects.toThrow(coded('SIGNATURE_INVALID'))
    expect(ada.vo.roster.entries).toHaveLength(1)
  })
})

test('a member who is not enrolled yet keeps their stored jobs, but cannot make requests', async () => {
  const { clock, fingerprint, first, add, start } = await releasedGrid()
  const { user } = await add('Bea')
  const { vo } = await start(first)
  const check = async (action: string, fresh: boolean): Promise<unknown> =>
    vo.trust.check(await signStatement(user, fingerprint, { action, body: null }, clock), action, { fresh })
  expect(await check('job.submit', false)).toEqual({ id: user.id, name: 'Bea' })
  await expect(check('job.submit', true)).rejects.toThrow(coded('CREDENTIAL_INVALID'))
  await expect(check('job.read', false)).rejects.toThrow(coded('CREDENTIAL_INVALID'))
  vo.requireAccess(user.id)
  clock.wallMs += CERTIFICATE_MS
  expect(() => vo.requireAccess(user.id)).toThrow(coded('NOT_MEMBER'))
})
