import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { encode } from '../../../node/codec/index.ts'
import { DaemonSessions } from '../../../node/daemon/accounts/index.ts'
import type { SessionDependencies } from '../../../node/daemon/accounts/sessions.ts'
import { createCrypto, signStatement } from '../../../node/keys/index.ts'
import { guestListener, listenOnSocket } from '../../../node/api/index.ts'
import { socketFetch } from '../../../node/client/index.ts'
import { joinWithTicket, loadVo, loginTicketSigner, type Vo } from '../../../node/vo/index.ts'
import type { Caller, SignedStatement } from '../../../overlay/contract/index.ts'
import {
  CREDENTIAL_CONTEXT,
  credentialToSign,
  formatTicket,
  GUEST_ACTION,
  GUEST_HEADER,
  type Plain,
} from '../../../overlay/index.ts'
import { addressesOf, Clock, DAY_MS, grid, machine, MINUTE_MS, requestTo, type TestMachine } from './grid.ts'

const code = (expected: string): unknown => expect.objectContaining({ code: expected })
const owner = (vo: Vo): Caller => ({ via: 'socket', member: vo.member })
const sync = (from: Vo, to: Vo): unknown => to.roster.merge(from.roster.entries.map(({ statement }) => statement))

/** Returns the session routes of a machine without peers. */
function sessionsAt(vo: Vo, { nodeKey, wallMs }: TestMachine): DaemonSessions {
  const runtime = { crypto: createCrypto(nodeKey), wallMs: wallMs() }
  const network = { self: nodeKey.id, runtime, addresses: () => [], connected: () => [] }
  return new DaemonSessions({
    vo,
    network,
    discovery: new Map(),
  } as unknown as SessionDependencies)
}

/** Creates a grid whose founder, Ada, has also logged in on a laptop. */
async function withLaptop(clock = new Clock()) {
  const { vo, first, joined } = await grid('lab', clock)
  const invite = async (): Promise<string> => {
    const [secret, expiresAtMs] = [Uint8Array.from(randomBytes(16)), clock.wallMs + MINUTE_MS]
    const ticket = { witness: first.nodeKey.id, expiresAtMs }
    const proven = await loginTicketSigner(secret)(
      CREDENTIAL_CONTEXT,
      credentialToSign(vo.fingerprint, { member: first.user.id, ticket }),
    )
    await sessionsAt(vo, first).addCredential(owner(vo), { name: 'ticket', ticket, ...proven })
    return formatTicket({
      name: 'lab',
      fingerprint: vo.fingerprint,
      secret,
      expiresAtMs,
      addresses: addressesOf(first),
      isLogin: true,
    })
  }
  const join = (at: TestMachine, ticket: string, request = requestTo(vo, at)): Promise<Vo> =>
    joinWithTicket({ ...at, nodeName: 'laptop' }, { ticket, request })
  const [at, used] = [await machine(clock), await invite()]
  const laptop = await join(at, used)
  const sign = (action: string, body: Plain = {}, wallMs = clock.wallMs): Promise<SignedStatement> =>
    signStatement(laptop.user!, vo.fingerprint, { action, body }, { wallMs })
  return { clock, vo, first, joined, at, laptop, used, invite, join, sign, sessions: sessionsAt(vo, first) }
}

describe('a login ticket', () => {
  test("works once, until it expires by the witness's clock or is cancelled", async () => {
    const { clock, vo, used, invite, join, sessions } = await withLaptop()
    const late = await machine(new Clock())
    await expect(join(late, used)).rejects.toEqual(code('TICKET_USED'))
    const cancelled = await invite()
    await sessions.logOut(owner(vo), { targets: ['ticket'] })
    await expect(join(late, cancelled)).rejects.toEqual(code('TICKET_CANCELLED'))
    const expired = await invite()
    clock.wallMs += MINUTE_MS
    await expect(join(late, expired)).rejects.toEqual(code('TICKET_EXPIRED'))
  })

  test('can be retried after a lost reply', async () => {
    const { clock, vo, invite, join } = await withLaptop()
    const [at, ticket] = [await machine(clock), await invite()]
    const losing = (where: unknown, request: Plain) =>
      requestTo(vo, at)(where, request).then(() => Promise.reject(new Error('lost')))
    await expect(join(at, ticket, losing)).rejects.toThrow('lost')
    expect((await join(at, ticket)).member?.name).toBe('Ada')
  })
})

describe("a login's key", () => {
  test('signs as its member and nobody else, also a year later', async () => {
    const { clock, vo, first, joined, at, sign } = await withLaptop()
    const bea = (await joined()).at.user.id
    clock.wallMs += 365 * DAY_MS
    await loadVo(await at.restarted())
    const signed = await sign('job.cancel')
    for (const signer of [bea, signed.login!])
      expect(() => vo.trust.check({ ...signed, signer }, 'job.cancel', { fresh: true })).toThrow(
        code('CREDENTIAL_INVALID'),
      )
    expect(vo.trust.check(signed, 'job.cancel', { fresh: true })).toEqual({
      id: first.user.id,
      name: 'Ada',
      login: signed.login,
    })
  })

  test('invites in the name of its member, until it is logged out', async () => {
    const { clock, vo, first, at, laptop, sessions } = await withLaptop()
    const { ticket } = await laptop.issueTicket({ addresses: addressesOf(at), uses: 2 })
    const bea = await machine(clock)
    await joinWithTicket(bea, { ticket, userName: 'Bea', request: requestTo(laptop, bea) })
    sync(laptop, vo)
    const { warnings } = await sessions.logOut(owner(vo), { targets: ['laptop'], isStolen: true })
    expect(warnings).toContain('invited from there, and not removed: Bea')
    expect([...vo.roster.view.members.get(bea.user.id)!.invitedBy]).toEqual([first.user.id])
    expect(vo.roster.view.tickets).toMatchObject([{ isCancelled: true }])
  })

  test('keeps only its earlier jobs valid after a logout', async () => {
    const { clock, vo, sign, sessions } = await withLaptop()
    const [job, read] = [await sign('job.submit'), await sign('job.read')]
    await sessions.logOut(owner(vo), { targets: ['laptop'] })
    const check =
      (signed: SignedStatement, fresh = false) =>
      () =>
        vo.trust.check(signed, signed.statement.action, { fresh })
    expect(check(job, true)).toThrow(code('CREDENTIAL_REVOKED'))
    expect(check(read)).toThrow(code('CREDENTIAL_REVOKED'))
    clock.wallMs += DAY_MS
    expect(check(job)().name).toBe('Ada')
    expect(check(await sign('job.submit'))).toThrow(code('CREDENTIAL_REVOKED'))
  })

  test('gives way to a new membership once it has ended', async () => {
    const { vo, first, at, join, sessions } = await withLaptop()
    await sessions.logOut(owner(vo), { targets: ['laptop'] })
    rmSync(at.data.file('vo'), { recursive: true })
    const { ticket } = await vo.issueTicket({ addresses: addressesOf(first) })
    expect((await join(at, ticket)).member?.id).toBe(at.user.id)
  })

  test('has admin rights from a grant until its logout, even if it rotates them', async () => {
    const { vo, first, at, laptop, sessions } = await withLaptop()
    await expect(laptop.admin.dissolve()).rejects.toThrow('your admin key is not on this machine')
    await expect(sessionsAt(laptop, at).logOut(owner(laptop), { targets: [first.user.id] })).rejects.toEqual(
      code('DENIED'),
    )
    await sessions.grantAdmin(owner(vo), 'laptop')
    sync(vo, laptop)
    await laptop.admin.rotate()
    sync(laptop, vo)
    expect(vo.roster.view.admins).toHaveLength(2)
    await sessions.logOut(owner(vo), { targets: ['laptop'] })
    expect(vo.roster.view.admins).toMatchObject([{ key: first.user.id }])
  })

  test('takes over from a stolen first machine with a recovery file', async () => {
    const { vo, first, at, laptop } = await withLaptop()
    await laptop.admin.recover(vo.admin.startBackup(), 'Ada')
    await sessionsAt(laptop, at).logOut(owner(laptop), { targets: [first.user.id], isStolen: true })
    sync(laptop, vo)
    expect([vo.member, vo.admin.canSign, laptop.member?.name, laptop.admin.canSign]).toEqual([
      undefined,
      false,
      'Ada',
      true,
    ])
    const { view } = laptop.roster
    expect([first, at].map(({ nodeKey }) => view.standingOf('node', nodeKey.id))).toEqual(['revoked', 'active'])
    expect(view.trustsAuthority).toBe(false)
  })
})

test('a logout is refused if it would end the last admin key or the last session', async () => {
  const { vo, joined, sessions } = await withLaptop()
  await expect(sessions.logOut(owner(vo), { targets: [] })).rejects.toThrow('last admin')
  await joined()
  const [only] = sessions.list(owner(vo), 'Bea').sessions
  await expect(sessions.logOut(owner(vo), { targets: [only!.id], member: 'Bea' })).rejects.toThrow(
    'could never log in again',
  )
})

test('the shared socket serves only a recent header that a logged-in member signed for this node', async () => {
  const { clock, vo, first, at, sign, sessions } = await withLaptop(Object.assign(new Clock(), { wallMs: Date.now() }))
  const node = first.nodeKey.id
  const dependencies = { self: node, trust: vo.trust, log: console } as unknown as Parameters<typeof guestListener>[1]
  const directory = mkdtempSync(join(tmpdir(), 'roost-guest-'))
  const socket = join(directory, 'socket')
  const server = await listenOnSocket(
    socket,
    guestListener(async (_, caller) => Response.json(caller), dependencies),
  )
  onTestFinished(() => {
    server.close()
    rmSync(directory, { recursive: true })
  })
  const fetch = socketFetch(socket, { signal: new AbortController().signal, unreachableHint: '', returnsErrors: true })
  const ask = async (signed?: SignedStatement): Promise<any> => {
    const headers = signed ? { [GUEST_HEADER]: Buffer.from(encode(signed as unknown as Plain)).toString('base64') } : {}
    return (await fetch('/status', { headers })).json()
  }
  const good = await sign(GUEST_ACTION, { node })
  expect(await ask(good)).toMatchObject({ via: 'guest', member: { name: 'Ada' } })
  for (const bad of [undefined, await sign('fs.use', { node }), await sign(GUEST_ACTION, { node: at.nodeKey.id })])
    expect((await ask(bad)).error.code).toBe('DENIED')
  expect((await ask(await sign(GUEST_ACTION, { node }, clock.wallMs - 6 * MINUTE_MS))).error.code).toBe(
    'STATEMENT_STALE',
  )
  await sessions.logOut(owner(vo), { targets: ['laptop'] })
  expect((await ask(good)).error.code).toBe('CREDENTIAL_REVOKED')
})
