import { cpSync, existsSync, readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { signStatement } from '../../../node/keys/index.ts'
import { CatchUp, createVo, joinWithTicket, loadVo, type Vo } from '../../../node/vo/index.ts'
import {
  addressesOf,
  DAY_MS,
  grid as newGrid,
  machine,
  overTheWire,
  requestTo,
  type Clock,
  type TestGrid,
  type TestMachine,
} from './grid.ts'

interface Node {
  at: TestMachine
  vo: Vo
}

const coded = (code: string): unknown => expect.objectContaining({ code })

async function grid(): Promise<TestGrid> {
  const created = await newGrid()
  await created.vo.admin.setInviters(['everyone'], true)
  return created
}

/** Runs one side of the admission handshake. */
async function admit(host: Node, guest: Node): Promise<void> {
  await host.vo.admission.catchUp(guest.at.nodeKey.id, async (pull) =>
    overTheWire(guest.vo.admission.answerPull(host.at.nodeKey.id, overTheWire(pull))),
  )
  host.vo.admission.check(guest.at.nodeKey.id, overTheWire(guest.vo.admission.present()))
}

async function invite(by: Node, clock: Clock, role: 'member' | 'node' = 'member'): Promise<Node> {
  const { ticket } = await by.vo.issueTicket({ addresses: addressesOf(by.at), role })
  const at = await machine(clock)
  return { at, vo: await joinWithTicket(at, { ticket, request: requestTo(by.vo, at) }) }
}

async function request({ at }: Node, { vo }: Node): Promise<string> {
  const signed = await signStatement(
    at.user,
    vo.fingerprint,
    { action: 'job.submit', body: null },
    { wallMs: at.wallMs() },
  )
  return vo.trust.check(signed, 'job.submit', { fresh: true }).id
}

test('in a new grid, a member issues and redeems tickets only while an admin lets them invite', async () => {
  const { clock, first, vo, joined } = await newGrid()
  const [admin, bea] = [{ at: first, vo }, await joined()]
  const change = async (done: Promise<void>): Promise<void> => done.then(() => admit(bea, admin))
  const refusal = { code: 'DENIED', hint: expect.stringMatching(/^ask Ada .*`roost vo inviters add Bea`/) }
  for (const role of ['member', 'node'] as const) await expect(invite(bea, clock, role)).rejects.toMatchObject(refusal)
  const forBea = vo.issueTicket({ addresses: addressesOf(first), requester: bea.at.user.id })
  await expect(forBea).rejects.toMatchObject(refusal)
  await change(vo.admin.setPolicy({ edition: 1, text: '' }))
  await expect(invite(bea, clock)).rejects.toMatchObject(refusal)

  await vo.admin.setGroup('staff', [bea.at.user.id], true)
  for (const entry of [bea.at.user.id, 'group:staff', 'everyone']) {
    await change(vo.admin.setInviters([entry], true))
    await invite(bea, clock)
    const { ticket } = await bea.vo.issueTicket({ addresses: addressesOf(bea.at) })
    await change(vo.admin.setInviters([entry], false))
    const late = await machine(clock)
    await expect(joinWithTicket(late, { ticket, request: requestTo(bea.vo, late) })).rejects.toMatchObject(refusal)
  }
})

test('invitations, joins and renewals continue for a year without the first machine', async () => {
  const { clock, first, joined } = await grid()
  const sleeper = await joined()
  const nodes = [await joined(), await joined()]
  await first.data.close()
  for (let day = 1; day <= 366; day++) {
    clock.wallMs += DAY_MS
    for (const { vo } of nodes) await vo.certificates.renew()
    if (day % 45 === 0) nodes.push(await invite(nodes.at(-1)!, clock))
    if (day % 5 !== 0) continue
    for (const host of nodes) await admit(host, nodes.at(-1)!)
    for (const guest of nodes) {
      await admit(nodes.at(-1)!, guest)
      expect(await request(guest, nodes[0]!)).toBe(guest.at.user.id)
    }
  }
  const at = await sleeper.at.restarted()
  const awake = { at, vo: (await loadVo(at))! }
  await admit(awake, nodes.at(-1)!)
  await admit(nodes.at(-1)!, awake)
  expect(awake.vo.roster.view.members.size).toBe(12)
  expect(awake.vo.roster.view.admins.map(({ member }) => member)).toEqual([first.user.id])
})

test("a revoked member's connections, requests and tickets are refused", async () => {
  const { clock, first, vo, joined, ticket } = await grid()
  const [admin, member] = [{ at: first, vo }, await joined()]
  await vo.admin.revoke([member.at.user.id])
  expect(() => vo.requireAccess(member.at.user.id)).toThrow(coded('CREDENTIAL_REVOKED'))
  const late = await invite(member, clock)
  await expect(admit(admin, member)).rejects.toThrow(coded('CREDENTIAL_REVOKED'))
  await expect(request(member, admin)).rejects.toThrow(coded('CREDENTIAL_REVOKED'))
  await expect(admit(admin, late)).rejects.toThrow(coded('CREDENTIAL_INVALID'))
  await expect(request(late, admin)).rejects.toThrow(coded('CREDENTIAL_INVALID'))
  const other = { ...(await machine(clock)), user: member.at.user }
  await expect(joinWithTicket(other, { ticket: await ticket(), request: requestTo(vo, other) })).rejects.toThrow(
    coded('CREDENTIAL_REVOKED'),
  )
})

test('a node that was offline does not trust its first peer until it has a second roster', async () => {
  const { first, vo, joined } = await grid()
  const [revoked, returning] = [await joined(), await joined()]
  await vo.admin.revoke([revoked.at.user.id])
  const connect = async (peer: string): Promise<void> => {
    await admit(returning, { at: first, vo })
    await catchUp.confirm(peer)
  }
  const catchUp = new CatchUp(
    { self: returning.at.nodeKey.id, roster: returning.vo.roster, known: async () => [], connect },
    false,
  )
  await admit(returning, revoked)
  await catchUp.confirm(revoked.at.nodeKey.id)
  await expect(admit(returning, revoked)).rejects.toThrow(coded('CREDENTIAL_REVOKED'))
})

test('an outsider gets no part of the roster', async () => {
  const [{ vo }, other] = [await grid(), await grid()]
  const pull = { buckets: [], from: 0 }
  expect(vo.admission.answerPull(other.first.nodeKey.id, pull)).toEqual({ statements: [] })
})

test.each([1, 2])(
  'recovery file %i makes an admin on a node-only machine, who can revoke the founder',
  async (count) => {
    const { clock, first, vo } = await grid()
    let text = ''
    for (let index = 0; index < count; index++)
      expect(await vo.admin.confirmBackup((text = vo.admin.startBackup()))).toBe(index === 0)
    expect(existsSync(first.data.file('vo/recovery.key'))).toBe(false)
    const worker = await invite({ at: first, vo }, clock, 'node')
    expect(() => worker.vo.requireAccess(worker.at.user.id)).toThrow(coded('NOT_MEMBER'))
    await expect(invite(worker, clock)).rejects.toThrow(coded('DENIED'))
    await expect(worker.vo.admin.recover((await grid()).vo.admin.startBackup(), 'Bea')).rejects.toThrow(coded('DENIED'))
    await worker.vo.admin.recover(text, 'Bea')
    await expect(worker.vo.admin.revoke([first.user.id], { undo: true })).rejects.toThrow(coded('CONFLICT'))
    await worker.vo.admin.revoke([first.user.id])
    expect(worker.vo.roster.view.trustsAuthority).toBe(false)
    await admit(worker, await invite(worker, clock))
  },
)

test('undoing a revoked member removes those whom they invited', async () => {
  const { clock, first, vo, joined } = await grid()
  const member = await joined()
  const guest = await invite(member, clock)
  await admit({ at: first, vo }, guest)
  await vo.admin.revoke([member.at.user.id])
  await admit({ at: first, vo }, guest)
  await vo.admin.revoke([member.at.user.id], { undo: true })
  await expect(admit({ at: first, vo }, guest)).rejects.toThrow('invited by a member who has been removed')
})

test('a restored authority key does not start a separate grid, and a damaged roster is reported', async () => {
  const { clock, first } = await grid()
  const restored = await machine(clock)
  cpSync(first.data.file('vo/authority.key'), restored.data.file('vo/authority.key'))
  await expect(createVo(restored)).rejects.toThrow('belongs to an existing grid')
  writeFileSync(first.data.file('vo/roster'), readFileSync(first.data.file('vo/roster')).subarray(0, -1))
  await expect(loadVo(first)).rejects.toThrow('roster is damaged')
})

test('an invented key has no access', async () => {
  const { clock, vo } = await grid()
  const { id } = (await machine(clock)).user
  expect(() => vo.requireAccess(id)).toThrow(coded('NOT_MEMBER'))
})

test('a node-only deputy admits a member without learning the secret, and only until the ticket is used up', async () => {
  const { clock, first, vo } = await grid()
  const issuer = { at: first, vo }
  const deputy = await invite(issuer, clock, 'node')
  const deputies = [{ peer: deputy.at.nodeKey.id, addresses: addressesOf(deputy.at) }]
  const { ticket } = await vo.issueTicket({ addresses: [], deputies })
  await admit(deputy, issuer)
  const join = async (at: TestMachine): Promise<Node> => {
    const send: ReturnType<typeof requestTo> = (addresses, asked) => {
      expect([addresses, asked]).toEqual([
        addressesOf(deputy.at),
        expect.not.objectContaining({ secret: expect.anything() }),
      ])
      return requestTo(deputy.vo, at)(addresses, asked)
    }
    return { at, vo: await joinWithTicket(at, { ticket, request: send }) }
  }
  const guest = await join(await machine(clock))
  await admit(issuer, guest)
  expect(await request(guest, issuer)).toBe(guest.at.user.id)
  await expect(join(await machine(clock))).rejects.toThrow(coded('TICKET_USED'))
})
