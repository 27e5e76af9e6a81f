import { readdirSync, renameSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createVo, joinWithTicket, loadVo } from '../../../node/vo/index.ts'
import { ATTEMPTS_PER_PEER_MAX } from '../../../node/vo/joining/attempt-limit.ts'
import { TICKET_COUNT_MAX } from '../../../node/vo/vo.ts'
import { loadMemberCertificate } from '../../../node/keys/index.ts'
import { formatTicket, parseTicket, TICKET_MS_DEFAULT, TICKET_MS_MAX } from '../../../overlay/index.ts'
import type { Plain } from '../../../overlay/index.ts'
import { addressesOf, DAY_MS, grid, machine, MINUTE_MS, overTheWire, requestTo } from './grid.ts'

const coded = (code: string, more: object = {}): unknown => expect.objectContaining({ code, ...more })
const missingPeer = async (): Promise<never> => {
  throw new Error('nothing may be sent')
}

describe('the first machine', () => {
  test('creates the VO with its user as the first member', async () => {
    const { first, vo } = await grid('quiet-heron')
    expect(vo).toMatchObject({ name: 'quiet-heron', isAuthority: true })
    expect(vo.member).toEqual({ id: first.user.id, name: 'Ada' })
    const files = readdirSync(first.data.file('vo'))
    expect(files.toSorted()).toEqual([
      'authority.crt',
      'authority.key',
      'grid.json',
      'node.crt',
      'recovery.key',
      'roster',
    ])
    for (const name of files) expect(statSync(join(first.data.file('vo'), name)).mode & 0o777).toBe(0o600)
  })

  test('has the same VO after a restart', async () => {
    const { first, vo } = await grid()
    const again = await loadVo(await first.restarted())
    expect(again).toMatchObject({ fingerprint: vo.fingerprint, isAuthority: true, member: vo.member })
  })

  test('completes a creation that was interrupted before the roster was written', async () => {
    const { first } = await grid()
    rmSync(first.data.file('vo/roster'))
    const { view } = (await loadVo(await first.restarted()))!.roster
    expect(view.founding).toMatchObject({ member: first.user.id, name: 'Ada', isInvitingRestricted: true })
  })

  test('generates a name if none is given', async () => {
    const { clock } = await grid()
    expect((await createVo(await machine(clock))).name).toMatch(/^[a-z]+-[a-z]+$/)
  })

  test('rejects a second VO and an invalid name', async () => {
    const { clock, first } = await grid()
    await expect(createVo(first)).rejects.toThrow(coded('ALREADY_JOINED'))
    await expect(createVo(await machine(clock), { name: 'a b' })).rejects.toThrow(coded('USAGE'))
    await expect(createVo(await machine(clock), { userName: '\u001b' })).rejects.toThrow(coded('USAGE'))
  })

  test('has no VO before it creates or joins one', async () => {
    const { clock } = await grid()
    expect(await loadVo(await machine(clock))).toBeUndefined()
  })
})

describe('a machine with a ticket', () => {
  test('has not joined until its labels are saved', async () => {
    const { clock, vo, ticket } = await grid()
    const at = await machine(clock)
    const options = { ticket: await ticket(), request: requestTo(vo, at) }
    const onLabels = () => Promise.reject(new Error('power cut'))
    await expect(joinWithTicket(at, { ...options, onLabels })).rejects.toThrow('power cut')
    expect(await loadVo(at)).toBeUndefined()
    expect(await joinWithTicket(at, options)).toMatchObject({ fingerprint: vo.fingerprint })
  })

  test('joins, and is mutually admitted with the other nodes', async () => {
    const { first, vo, joined } = await grid()
    const bea = await joined('Bea')
    const carl = await joined('Carl')
    expect(bea.vo).toMatchObject({ fingerprint: vo.fingerprint, name: vo.name, isAuthority: false })
    expect(bea.vo).toMatchObject({ contact: { peer: first.nodeKey.id, addresses: addressesOf(first) } })
    expect(bea.vo.member).toEqual({ id: bea.at.user.id, name: 'Bea' })
    for (const [one, other] of [
      [bea, carl],
      [carl, bea],
      [{ at: first, vo }, bea],
      [bea, { at: first, vo }],
    ] as const) {
      await one.vo.admission.catchUp(other.at.nodeKey.id, async (pull) =>
        other.vo.admission.answerPull(one.at.nodeKey.id, pull),
      )
      const presented = overTheWire(other.vo.admission.present())
      expect(one.vo.admission.check(other.at.nodeKey.id, presented).untilMs).toBeGreaterThan(one.at.wallMs())
    }
  })

  test('is still a member after a restart while the authority is down', async () => {
    const { joined } = await grid()
    const { at, vo } = await joined()
    const again = await loadVo(await at.restarted())
    expect(again).toMatchObject({ fingerprint: vo.fingerprint, isAuthority: false, member: vo.member })
    expect(again?.admission.present()).toEqual(vo.admission.present())
  })

  test('can join without a user', async () => {
    const { clock, vo, ticket } = await grid()
    const { data, nodeKey, wallMs, ...service } = await machine(clock)
    const joinedVo = await joinWithTicket(
      { data, nodeKey, wallMs },
      { ticket: await ticket(), request: requestTo(vo, { data, nodeKey, wallMs, ...service }) },
    )
    expect(joinedVo.member).toBeUndefined()
    expect(vo.admission.check(nodeKey.id, joinedVo.admission.present()).untilMs).toBeGreaterThan(wallMs())
  })

  test("contacts the ticket's addresses", async () => {
    const { first, clock, vo, ticket } = await grid()
    const at = await machine(clock)
    const asked: unknown[] = []
    await joinWithTicket(at, {
      ticket: await ticket(),
      request: async (addresses, request) => {
        asked.push(addresses)
        return await requestTo(vo, at)(addresses, request)
      },
    })
    expect(asked).toEqual([addressesOf(first)])
  })

  test('sends nothing and names its grid if it has already joined one', async () => {
    const { ticket, joined } = await grid()
    const other = await grid('other-grid')
    const { at } = await joined()
    const options = { request: missingPeer }
    await expect(joinWithTicket(at, { ...options, ticket: await ticket() })).rejects.toThrow(
      /already a member of this ticket's grid/,
    )
    const refused = joinWithTicket(at, { ...options, ticket: await other.ticket() })
    await expect(refused).rejects.toThrow(coded('ALREADY_JOINED'))
    await expect(refused).rejects.toThrow(/grid quiet-heron, but the ticket is for grid other-grid/)
  })

  test('can join again after its certificate has expired', async () => {
    const { clock, vo, ticket, joined } = await grid()
    const { at } = await joined()
    clock.wallMs += 31 * DAY_MS
    const again = await joinWithTicket(at, { ticket: await ticket(), request: requestTo(vo, at) })
    expect(again.expiresAtMs).toBeGreaterThan(clock.wallMs)
  })
})

describe('a ticket', () => {
  test('can be used only once', async () => {
    const { clock, vo, ticket } = await grid()
    const text = await ticket()
    const [at, late] = [await machine(clock), await machine(clock)]
    await joinWithTicket(at, { ticket: text, request: requestTo(vo, at) })
    await expect(joinWithTicket(late, { ticket: text, request: requestTo(vo, late) })).rejects.toThrow(
      coded('TICKET_USED'),
    )
    expect(await loadVo(late)).toBeUndefined()
  })

  test('admits exactly one of several concurrent redeemers', async () => {
    const { clock, vo, ticket } = await grid()
    const text = await ticket()
    const machines = await Promise.all(Array.from({ length: 8 }, () => machine(clock)))
    const outcomes = await Promise.allSettled(
      machines.map((at) => joinWithTicket(at, { ticket: text, request: requestTo(vo, at) })),
    )
    expect(outcomes.filter((outcome) => outcome.status === 'fulfilled')).toHaveLength(1)
    for (const outcome of outcomes)
      if (outcome.status === 'rejected') expect(outcome.reason).toMatchObject({ code: 'TICKET_USED' })
  })

  test('stays used after the authority restarts', async () => {
    const { clock, first, vo, ticket } = await grid()
    const [used, open] = [await ticket(), await ticket()]
    const at = await machine(clock)
    await joinWithTicket(at, { ticket: used, request: requestTo(vo, at) })
    const again = (await loadVo(await first.restarted()))!
    const late = await machine(clock)
    const request = requestTo(again, late)
    await expect(joinWithTicket(late, { ticket: used, request })).rejects.toThrow(coded('TICKET_USED'))
    expect((await joinWithTicket(late, { ticket: open, request })).fingerprint).toBe(vo.fingerprint)
  })

  test('can be retried after a lost reply, but only by the same machine and user', async () => {
    const { clock, vo, ticket } = await grid()
    const text = await ticket()
    const at = await machine(clock)
    const lost = async (where: unknown, request: Plain): Promise<never> => {
      await requestTo(vo, at)(where, request)
      throw new Error('the connection broke')
    }
    await expect(joinWithTicket(at, { ticket: text, request: lost })).rejects.toThrow('the connection broke')
    expect(await loadVo(at)).toBeUndefined()
    const otherUser = { ...at, user: (await machine(clock)).user }
    await expect(joinWithTicket(otherUser, { ticket: text, request: requestTo(vo, at) })).rejects.toThrow(
      coded('TICKET_USED'),
    )
    const request = requestTo(vo, at)
    expect((await joinWithTicket(at, { ticket: text, request })).fingerprint).toBe(vo.fingerprint)
  })

  test('expires after a day by default, which is detected locally', async () => {
    const { clock, ticket, vo, first } = await grid()
    const [short, usual] = [await ticket(10 * MINUTE_MS), await ticket()]
    const { expiresAtMs } = await vo.issueTicket({ addresses: addressesOf(first) })
    expect(expiresAtMs).toBe(clock.wallMs + TICKET_MS_DEFAULT)
    const at = await machine(clock)
    clock.wallMs += 10 * MINUTE_MS
    await expect(joinWithTicket(at, { ticket: short, request: missingPeer })).rejects.toThrow(coded('TICKET_EXPIRED'))
    await expect(joinWithTicket(at, { ticket: usual, request: missingPeer })).rejects.toThrow('nothing may be sent')
  })

  test("expires by the inviter's clock", async () => {
    const { clock, ticket, vo } = await grid()
    const text = await ticket(MINUTE_MS)
    const at = await machine(clock)
    const slow = { ...at, wallMs: () => clock.wallMs - 10 * DAY_MS }
    const options = { request: requestTo(vo, at) }
    clock.wallMs += 2 * MINUTE_MS
    await expect(joinWithTicket(slow, { ...options, ticket: text })).rejects.toThrow(coded('TICKET_EXPIRED'))
  })

  test('for another grid is rejected as such', async () => {
    const here = await grid('here')
    const there = await grid('there')
    const at = await machine(here.clock)
    await expect(joinWithTicket(at, { ticket: await there.ticket(), request: requestTo(here.vo, at) })).rejects.toThrow(
      coded('TICKET_UNKNOWN', { message: 'this ticket is for another grid, not for here' }),
    )
  })

  test('that was never issued is unknown', async () => {
    const { clock, ticket, vo } = await grid()
    const forged = formatTicket({ ...parseTicket(await ticket()), secret: new Uint8Array(16) })
    const at = await machine(clock)
    await expect(joinWithTicket(at, { ticket: forged, request: requestTo(vo, at) })).rejects.toThrow(
      coded('TICKET_UNKNOWN'),
    )
  })

  test('that is malformed is not sent anywhere', async () => {
    const { clock, ticket } = await grid()
    const at = await machine(clock)
    const cut = (await ticket()).slice(0, -5)
    await expect(joinWithTicket(at, { ticket: cut, request: missingPeer })).rejects.toThrow(coded('TICKET_MALFORMED'))
  })

  test('has a bounded lifetime and number of uses', async () => {
    const { first, vo } = await grid()
    const addresses = addressesOf(first)
    for (const uses of [0, 1.5, 10_001])
      await expect(vo.issueTicket({ addresses, uses })).rejects.toThrow(coded('USAGE'))
    for (const ttlMs of [0, -1, Number.NaN, TICKET_MS_MAX + 1])
      await expect(vo.issueTicket({ addresses, ttlMs })).rejects.toThrow(coded('USAGE'))
    await expect(vo.issueTicket({ addresses: [] })).rejects.toThrow(coded('USAGE'))
  })

  test('is stored as a hash, without its secret', async () => {
    const { first, ticket } = await grid()
    const secret = Buffer.from(parseTicket(await ticket()).secret)
    await first.data.close()
    const roster = readFileSync(first.data.file('vo/roster'))
    for (const form of [secret, secret.toString('base64url'), secret.toString('hex')])
      expect(roster.includes(form)).toBe(false)
    const database = first.data.file('db')
    for (const name of readdirSync(database)) expect(readFileSync(join(database, name)).includes(secret)).toBe(false)
  })

  test('cannot be issued above the limit until others expire', async () => {
    const { clock, ticket } = await grid()
    await Promise.all(Array.from({ length: TICKET_COUNT_MAX }, () => ticket(MINUTE_MS)))
    await expect(ticket()).rejects.toThrow(coded('BUSY'))
    clock.wallMs += MINUTE_MS
    await ticket()
  })
})

describe('the inviting node', () => {
  test('rate-limits one peer while still serving others', async () => {
    const { clock, vo, ticket } = await grid()
    const [guesser, honest] = [await machine(clock), await machine(clock)]
    for (let attempt = 0; attempt < ATTEMPTS_PER_PEER_MAX; attempt++)
      await expect(vo.admission.join(guesser.nodeKey.id, { type: 'what' })).rejects.toThrow(coded('MESSAGE_MALFORMED'))
    await expect(vo.admission.join(guesser.nodeKey.id, { type: 'what' })).rejects.toThrow(coded('BUSY'))
    await joinWithTicket(honest, { ticket: await ticket(), request: requestTo(vo, honest) })
    clock.wallMs += MINUTE_MS
    await joinWithTicket(guesser, { ticket: await ticket(), request: requestTo(vo, guesser) })
  })

  test("requires proof of the user's key, and leaves the ticket unused without it", async () => {
    const { clock, first, vo, ticket } = await grid()
    const text = await ticket()
    const at = await machine(clock)
    const victim = { ...at.user, id: first.user.id }
    await expect(joinWithTicket({ ...at, user: victim }, { ticket: text, request: requestTo(vo, at) })).rejects.toThrow(
      coded('SIGNATURE_INVALID'),
    )
    await joinWithTicket(at, { ticket: text, request: requestTo(vo, at) })
  })

  test('rejects a proof made for another node', async () => {
    const { clock, vo, ticket } = await grid()
    const [at, thief] = [await machine(clock), await machine(clock)]
    await expect(joinWithTicket(at, { ticket: await ticket(), request: requestTo(vo, thief) })).rejects.toThrow(
      coded('SIGNATURE_INVALID'),
    )
  })

  test('is the only node that redeems its tickets', async () => {
    const { clock, joined, ticket } = await grid()
    const [text, bea, at] = [await ticket(), await joined(), await machine(clock)]
    await expect(joinWithTicket(at, { ticket: text, request: requestTo(bea.vo, at) })).rejects.toThrow(
      coded('TICKET_UNKNOWN'),
    )
  })
})

describe('a join reply', () => {
  test('from another authority is rejected, and nothing is stored', async () => {
    const real = await grid('grid')
    const fake = await grid('grid')
    const { clock } = real
    const at = await machine(clock)
    const asIfItsOwn = async (where: unknown, request: Plain): Promise<unknown> => {
      const { secret } = parseTicket(await fake.ticket())
      const { user: _, ...rest } = request as Record<string, Plain>
      return await requestTo(fake.vo, at)(where, { ...rest, secret, fingerprint: fake.vo.fingerprint })
    }
    await expect(joinWithTicket(at, { ticket: await real.ticket(), request: asIfItsOwn })).rejects.toThrow(
      coded('FINGERPRINT_MISMATCH'),
    )
    expect(await loadVo(at)).toBeUndefined()
  })

  test('without the start of the roster is rejected', async () => {
    const { clock, vo, ticket } = await grid()
    const at = await machine(clock)
    const withoutRoster = async (where: unknown, request: Plain): Promise<unknown> => ({
      ...((await requestTo(vo, at)(where, request)) as object),
      roster: { statements: [] },
    })
    await expect(joinWithTicket(at, { ticket: await ticket(), request: withoutRoster })).rejects.toThrow(
      coded('CREDENTIAL_INVALID'),
    )
    expect(await loadVo(at)).toBeUndefined()
    expect(loadMemberCertificate(at.user, vo.fingerprint)).toBeUndefined()
  })

  test.each([undefined, {}, 'ok', { authority: new Uint8Array(5), node: new Uint8Array(5) }])(
    'that is malformed (%j) gives a typed error',
    async (answer) => {
      const { clock, ticket } = await grid()
      const at = await machine(clock)
      await expect(joinWithTicket(at, { ticket: await ticket(), request: async () => answer })).rejects.toMatchObject({
        code: expect.stringMatching(/MESSAGE_MALFORMED|CREDENTIAL_INVALID/),
      })
    },
  )
})

describe('leaving', () => {
  test("removes the node's and the user's credentials", async () => {
    const { vo, joined } = await grid()
    const { at, vo: ours } = await joined()
    await ours.leave()
    expect(await loadVo(at)).toBeUndefined()
    expect(loadMemberCertificate(at.user, vo.fingerprint)).toBeUndefined()
  })

  test("archives the authority's key and lets the machine create or join another grid", async () => {
    const { first, vo } = await grid()
    const other = await grid('other')
    await vo.leave()
    const [left] = readdirSync(first.data.file('left'))
    expect(readdirSync(first.data.file(`left/${left}`))).toContain('authority.key')
    const ours = await joinWithTicket(first, { ticket: await other.ticket(), request: requestTo(other.vo, first) })
    expect(ours.isAuthority).toBe(false)
    expect(ours.fingerprint).toBe(other.vo.fingerprint)
  })

  test('is possible with damaged credentials, by renaming them as the error advises', async () => {
    const { joined, ticket, vo } = await grid()
    const { at } = await joined()
    writeFileSync(at.data.file('vo/grid.json'), '{')
    const hint = expect.stringContaining(`restore ${at.data.file('vo')} from a backup, or rename it and join again`)
    await expect(loadVo(at)).rejects.toMatchObject({ code: 'CREDENTIAL_INVALID', hint })
    renameSync(at.data.file('vo'), at.data.file('vo.damaged'))
    const again = await joinWithTicket(at, { ticket: await ticket(), request: requestTo(vo, at) })
    expect(again.fingerprint).toBe(vo.fingerprint)
  })
})
