import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Connection } from '@libp2p/interface'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { encode } from '../../../node/codec/index.ts'
import { openUser } from '../../../node/keys/index.ts'
import { PROTOCOL_ACCESS } from '../../../node/net/admission/index.ts'
import type { AccessTable, CallerKind, Plain, RouteAccess } from '../../../overlay/index.ts'
import { GUEST_ACTION, GUEST_HEADER, TOKEN_SCOPES } from '../../../overlay/index.ts'
import { FILE_ROUTES } from '../../../xfs/service/index.ts'
import { Connection as TransferConnection } from '../../../xfs/transport/connection.ts'
import { writeRequest } from '../../../xfs/transport/message.ts'
import { Machine, until } from '../../support/machine.ts'
import { askRaw, loopbackOf, socketOf } from '../../support/raw-http.ts'
import { streamOutcome } from '../net/outsider.ts'
import { outcomeOf, sendTo, TestCaller, type Send, type Target } from './callers.ts'
import { sampleRequest, type Sample } from './sample-request.ts'

/**
 * Tries every route and protocol that a running daemon reports, as each kind of caller. A refusal counts only if it
 * gives the reason that applies to that caller, and a caller who is entitled sends the same request as a control.
 * The tests build on each other, and those whose requests take effect come last.
 */

/** How the daemon refuses a request that each of these people has signed. */
const REFUSALS = {
  outsider: /^CREDENTIAL_INVALID: .* is not in the grid's roster/,
  expired: /^CREDENTIAL_EXPIRED/,
  revoked: /^CREDENTIAL_REVOKED/,
  'wrong-role': /^DENIED: .* may lend machines, but not use the grid/,
  'wrong-grid': /^CREDENTIAL_INVALID: the certificate was not issued by/,
}
type Who = keyof typeof REFUSALS
const REFUSED = Object.keys(REFUSALS) as Who[]
/** How it refuses their machines. A node-only member's machine is admitted. */
const UNADMITTED = [
  ['outsider', 'CREDENTIAL_INVALID'],
  ['expired', 'CREDENTIAL_EXPIRED'],
  ['revoked', 'CREDENTIAL_REVOKED'],
  ['wrong-grid', 'CREDENTIAL_INVALID'],
] as const
const WRONG_KIND = /^DENIED: .* is not available to /
/** Matches any answer from the route itself. */
const REACHED =
  /^(?!ROUTE_NOT_FOUND|INTERNAL|CREDENTIAL_|DENIED: .*(is not available to|does not declare|only an admin|may lend|bearer|needs the scope))/
const STOPPING = ['POST /shutdown', 'POST /leave']

const [admin, machine] = [new Machine({ ROOST_NAME: 'first' }), new Machine({ ROOST_NAME: 'tested' })]
const asOwner = sendTo(socketOf(machine.dataDir))
let target: Target & { readonly api: string }
let callers: Record<Who | 'member' | 'owner', TestCaller>
let document: any
let rules: AccessTable
let jobId: string
let guestSocket: string
let asJob: Send
let revokedTransfer: TransferConnection

beforeAll(async () => {
  await admin.up()
  await admin.json('vo', 'inviters', 'add', 'everyone')
  machine.env['ROOST_SHARED_DIR'] = machine.home
  machine.configure('plugins:\n  aem: { users: false, copies: 1 }\n')
  await machine.up('--join', (await admin.json('invite')).ticket)
  for (const each of [admin, machine])
    await until('both are alive', async () => (await each.ask('/status')).nodes.alive === 2)
  // Only a reachable node serves the DHT, and a dial-back that is too slow is not repeated for a minute.
  await until('the node is reachable', async () => (await machine.ask('/net/check', {})).state === 'reachable')
  target = await machine.ask('/status')
  document = await machine.ask('/openapi.json')
  rules = document['x-roost-access']
  await machine.json('fs', 'mk', 'home', '--copies', '1')
  await startJob()
  guestSocket = (await machine.json('node', 'guests', 'on')).socket
  const { ticket } = await machine.json('invite', '--uses', '5')
  const joined = (name: string): Promise<TestCaller> => new TestCaller(target).join(ticket, name)
  callers = {
    owner: await new TestCaller(target, (await openUser(machine.userDir)).key).certify(),
    member: await (await joined('member')).certify(),
    outsider: await new TestCaller(target).certify(),
    expired: await (await joined('expired')).certify('expired'),
    revoked: await (await joined('revoked')).certify(),
    'wrong-role': await (await joined('lender')).certify(),
    // The roster lists these keys, so only the certificates are wrong.
    'wrong-grid': await (await joined('foreign')).certify('wrong-grid'),
  }
  revokedTransfer = await openTransfer(callers.revoked)
  await change(callers.revoked, 'revoked')
  await until('the connection has closed', () => !revokedTransfer.isOpen)
  await callers.revoked.disconnect()
  await change(callers['wrong-role'], 'node')
}, 300_000)

afterAll(async () => {
  revokedTransfer?.close()
  await Promise.all(Object.values(callers ?? {}).map((caller) => caller.disconnect()))
  await Promise.all([admin.end(), machine.end()])
})

async function startJob(): Promise<void> {
  const file = join(machine.home, 'job-socket')
  const run = `printf %s "$ROOST_SOCKET" > ${file}; while [ -e ${file} ]; do sleep 1; done`
  writeFileSync(join(machine.home, 'job.yaml'), JSON.stringify({ run, where: 'Name == "tested"' }))
  jobId = (await machine.json('submit', 'job.yaml')).id
  await until('the job has named its socket', () => existsSync(file) && readFileSync(file).length > 0)
  await until('the job runs', async () => (await machine.ask(`/aem/jobs/${jobId}`)).state === 'running')
  asJob = sendTo({ socketPath: readFileSync(file, 'utf8') })
}

/** Sets a member's role or revokes them, and waits until the daemon under test knows. */
async function change({ user: { id } }: TestCaller, to: 'admin' | 'node' | 'revoked'): Promise<void> {
  const entryAt = async (at: Machine): Promise<any> =>
    (await at.ask('/vo/members')).members.find((one: any) => one.id === id)
  await until('the admin knows the member', async () => (await entryAt(admin))?.state === 'active')
  await (to === 'revoked'
    ? admin.ask('/vo/revocations', { targets: [id], force: true })
    : admin.ask('/vo/roles', { member: id, role: to }))
  await until(`the member is ${to}`, async () => (await entryAt(machine))[to === 'revoked' ? 'state' : 'role'] === to)
}

function routesWhere(holds: (rule: RouteAccess, route: string) => unknown): string[] {
  const routes = Object.keys(rules).filter((route) => holds(rules[route]!, route))
  expect(routes).not.toEqual([])
  return routes
}

function sampleOf(route: string): Sample {
  const place = { volume: 'home', path: '/x' }
  const forJobs = { id: jobId, unitId: `${jobId}.1.0`, index: 0, node: target.id, replica: target.id }
  const forFiles = { ...place, name: 'home', inode: 1, handle: 1, hash: '0'.repeat(64), store: target.id }
  const known = route.includes(' /aem/') ? forJobs : route.includes(' /xfs/') ? forFiles : { where: 'true' }
  return sampleRequest(route, document, {
    ...known,
    ...(route.endsWith('/conflicts/{id}') && { id: '1' }),
    ...(route === 'POST /xfs/transfers' && { from: place, to: place }),
  })
}

/** Returns a route's request with a member's signature in the place where the route expects it. */
function signedSampleOf(route: string, signer: TestCaller): Sample {
  const sample = sampleOf(route)
  const action = rules[route]!.signed!
  const bodies: Record<string, Plain> = {
    'fs.use': { volume: 'home', node: target.id },
    'job.submit': { controller: target.id, description: { run: 'true' }, inputs: [] },
    'job.send-folder': { controller: target.id, sha256: '0'.repeat(64) },
    'job.exec': { jobId, unit: 0, via: target.id, command: ['true'] },
  }
  const statement = signer.sign(action, bodies[action] ?? { jobId, via: target.id })
  if (['fs.use', 'job.read'].includes(action) || sample.method === 'GET')
    return { ...sample, headers: { ...sample.headers, 'roost-statement': Buffer.from(statement).toString('base64') } }
  const body = action === 'job.send-folder' ? Uint8Array.from(encode({ statement, chunks: [] })) : statement
  return { ...sample, headers: { 'content-type': 'application/cbor' }, body }
}

/** Sends a request for each route, and reports all routes whose answer does not match. */
async function expectAnswers(
  routes: readonly string[],
  send: Send,
  expected: RegExp,
  sample = sampleOf,
): Promise<void> {
  const unexpected: Record<string, string> = {}
  for (const route of routes) {
    const answer = await send(sample(route))
    if (!expected.test(answer)) unexpected[route] = answer
  }
  expect(unexpected).toEqual({})
}

/** Sends a request as the owner if the route allows that, and otherwise as a member's node. */
const asOwnerOrPeer: Send = async (sample) => {
  const answer = await asOwner(sample)
  return WRONG_KIND.test(answer) ? callers.member.send(sample) : answer
}

function senderOf(kind: CallerKind): Send {
  return { owner: asOwner, peer: callers['wrong-role'].send, job: asJob, guest: asGuest(callers.member) }[kind]
}

function asGuest(caller: TestCaller): Send {
  const header = Buffer.from(caller.sign(GUEST_ACTION, { node: target.id })).toString('base64')
  return sendTo({ socketPath: guestSocket }, () => ({ [GUEST_HEADER]: header }))
}

async function openTransfer(caller: TestCaller): Promise<TransferConnection> {
  return new TransferConnection((await caller.openDirect('xfs'))!)
}

describe('the tables', () => {
  test('declare every route that the daemon mounts, and no other file route', () => {
    expect(Object.keys(rules).filter((route) => rules[route]!.callers.length === 0)).toEqual([])
    const mounted = routesWhere((_, route) => route.includes(' /xfs/')).map((route) => route.replace('/xfs', ''))
    expect(mounted.sort()).toEqual(Object.keys(FILE_ROUTES).sort())
  })

  test('declare exactly the protocols that the daemon serves', async () => {
    expect((await callers.member.identify()).toSorted()).toEqual(Object.keys(PROTOCOL_ACCESS).sort())
  })
})

describe('the peer port', () => {
  const gated = Object.keys(PROTOCOL_ACCESS).filter((protocol) => PROTOCOL_ACCESS[protocol] === 'admitted')
  const refusedCount = async (): Promise<number> =>
    Number(
      /^roost_net_gate_refused_streams\w* (\d+)/m.exec(
        (await askRaw(socketOf(machine.dataDir), '/metrics')).text,
      )?.[1] ?? 0,
    )
  const httpOf = ({ method, path }: Sample): string =>
    `${method} ${path} HTTP/1.1\r\nhost: peer\r\nconnection: close\r\n\r\n`
  /** Returns how many bytes come back on a stream before it ends. */
  const replyBytes = async (connection: Connection, protocol: string, text: string): Promise<number> => {
    const stream = await connection.newStream(protocol).catch(() => undefined)
    if (stream?.status !== 'open') return 0
    const outcome = streamOutcome(stream)
    stream.addEventListener('message', () => stream.abort(new Error('answered')))
    stream.send(Buffer.from(text))
    return (await outcome).received
  }

  test("lets a member's node through the gate of every protocol", async () => {
    const before = await refusedCount()
    const { connection, outcome } = await callers.member.connect()
    expect(outcome).toBe('ok')
    for (const protocol of gated) await connection.newStream(protocol)
    expect(await replyBytes(connection, '/roost/http/1', httpOf(sampleOf('GET /status')))).toBeGreaterThan(0)
    expect(await refusedCount()).toBe(before)
    await callers.member.disconnect()
  })

  test.each(UNADMITTED)('refuses every protocol and route to the %s node', async (who, code) => {
    const attempts = [
      ...gated.map((protocol) => [protocol, '\0'] as const),
      ...Object.keys(rules).map((route) => ['/roost/http/1', httpOf(sampleOf(route))] as const),
    ]
    const before = await refusedCount()
    while (attempts.length > 0) {
      const { connection, outcome } = await callers[who].connect()
      expect(outcome).toBe(code)
      // The daemon closes an unadmitted connection after a while, which could hide an attempt from the gate.
      const sinceMs = performance.now()
      for (let next = attempts.shift(); next; next = performance.now() - sinceMs < 2_000 ? attempts.shift() : undefined)
        expect([next, await replyBytes(connection, next[0], next[1])]).toEqual([next, 0])
      connection.abort(new Error('done'))
    }
    expect((await refusedCount()) - before).toBeGreaterThanOrEqual(gated.length + Object.keys(rules).length)
  })

  test("does not admit a member's certificate in place of a node's", async () => {
    const caller = callers['wrong-role']
    const credentials = { ...(caller.credentials as object), certificates: [caller.certificates.member] }
    await expect(caller.ask('/roost/admission/2', credentials)).rejects.toThrow('expected a node certificate')
  })

  // A listed node may repeat its enrolment with an expired certificate, and a revoked one may fetch the proof of its revocation.
  test.each([
    ['member', 'ok', true],
    ['wrong-role', 'ok', true],
    ['expired', 'ok', true],
    ['revoked', 'CREDENTIAL_REVOKED', true],
    ['wrong-grid', 'CREDENTIAL_INVALID', true],
    ['outsider', 'CREDENTIAL_INVALID', false],
  ] as const)('checks the %s node in the protocols that are open to anyone', async (who, enrolment, isListed) => {
    const open = Object.keys(PROTOCOL_ACCESS).filter(
      (protocol) => protocol.startsWith('/roost/') && !gated.includes(protocol),
    )
    expect(open).toEqual(['/roost/admission/2', '/roost/join/2', '/roost/roster-pull/1', '/roost/upgrade/1'])
    const caller = callers[who]
    const request = { type: 'enrol', fingerprint: target.grid.fingerprint, nodeCertificate: caller.certificates.node }
    expect(await outcomeOf(caller.ask('/roost/join/2', request))).toBe(enrolment)
    const page: any = await caller.ask('/roost/roster-pull/1', { buckets: [], from: 0 })
    expect(page.statements.length > 0).toBe(isListed)
    const offers = await outcomeOf(caller.ask('/roost/upgrade/1', { type: 'compare' }))
    expect(offers).toBe(isListed && who !== 'revoked' ? 'ok' : 'NOT_ADMITTED')
    await caller.disconnect()
  })
})

describe('the file transfer port', () => {
  const head = writeRequest({ method: 'get', name: { volume: 'home', hash: '0'.repeat(64) }, capability: Buffer.of() })
  const read = (connection: TransferConnection): Promise<unknown> =>
    connection.ask([{ head, body: new Uint8Array() }], AbortSignal.timeout(60_000)).finally(() => connection.close())

  test('accepts an admitted node, and then asks for a capability', async () => {
    expect(await read(await openTransfer(callers['wrong-role']))).toMatchObject([
      { head: { error: { message: expect.stringContaining('capability') } } },
    ])
  })

  test('drops the connection of a revoked node, and refuses another', async () => {
    await expect(read(revokedTransfer)).rejects.toThrow()
    expect(await callers.revoked.openDirect('xfs')).toBeUndefined()
    await callers.revoked.disconnect()
  })
})

describe('a route is refused', () => {
  test.each(['owner', 'guest', 'peer', 'job'] as const)('to the %s unless it declares that caller', (kind) =>
    expectAnswers(
      routesWhere((rule) => !rule.callers.includes(kind)),
      senderOf(kind),
      WRONG_KIND,
    ),
  )

  test("on loopback without this daemon's token", async () => {
    for (const headers of [{}, bearerOf(admin)])
      await expectAnswers(
        Object.keys(rules),
        sendTo(loopbackOf(target.api), () => headers),
        /^DENIED: the bearer token/,
      )
  })

  test('to a Unix user who is not logged in', () =>
    expectAnswers(Object.keys(rules), sendTo({ socketPath: guestSocket }), /^DENIED: you are not logged in/))

  test.each(REFUSED)('to the %s guest', (who) =>
    expectAnswers(Object.keys(rules), asGuest(callers[who]), REFUSALS[who]),
  )

  test.each(REFUSED)('if the %s member signed the request', (who) =>
    expectAnswers(
      routesWhere(({ signed }) => signed),
      asOwnerOrPeer,
      REFUSALS[who],
      (route) => signedSampleOf(route, callers[who]),
    ),
  )

  test('to a node without the signature that it needs', () =>
    expectAnswers(
      routesWhere((rule) => rule.signed && rule.callers.includes('peer')),
      senderOf('peer'),
      /^(SIGNATURE_REQUIRED|DENIED|MESSAGE_MALFORMED)/,
    ))

  test("to a member who signs for another member's job", () =>
    expectAnswers(
      routesWhere(
        ({ signed }, route) => signed && /^(GET .*\{id\}|POST .*\/(cancel|hold|suspend|sessions)$)/.test(route),
      ),
      asOwner,
      /^DENIED: .*(only its owner|belongs to another user)/,
      (route) => signedSampleOf(route, callers.member),
    ))

  test('to a member if it needs an admin', () =>
    expectAnswers(
      routesWhere((rule) => rule.role === 'admin' && rule.callers.includes('owner')),
      asOwner,
      /^DENIED: only an admin/,
    ))
})

describe.each(TOKEN_SCOPES)('an API token with the scope %s', (scope) => {
  const includes = (needed: string = 'admin'): boolean => scope === 'admin' || needed === 'read' || needed === scope
  const LACKS_SCOPE = /^DENIED: [A-Z]+ \S+ needs the scope/
  let asToken: Send

  beforeAll(async () => {
    const { token } = await machine.ask('/node/tokens', { scopes: [scope] })
    asToken = sendTo(loopbackOf(target.api), () => ({ authorization: `Bearer ${token}` }))
  })

  test('is refused the routes of other callers', () =>
    expectAnswers(
      routesWhere((rule) => !rule.callers.includes('owner')),
      asToken,
      WRONG_KIND,
    ))

  // The scope `admin` includes all others.
  if (scope !== 'admin')
    test('is refused every route that needs another scope, even with a signature', () =>
      expectAnswers(
        routesWhere((rule) => rule.callers.includes('owner') && !includes(rule.scope)),
        asToken,
        LACKS_SCOPE,
        (route) => (rules[route]!.signed ? signedSampleOf(route, callers.owner) : sampleOf(route)),
      ))

  // The routes for `admin` alone take effect, so they are tried last.
  test('reaches the routes of its scope', () =>
    expectAnswers(
      routesWhere(
        (rule) => rule.callers.includes('owner') && rule.scope && rule.scope !== 'admin' && includes(rule.scope),
      ),
      asToken,
      REACHED,
    ))

  test('reaches the routes of the plain API exactly if it has their scope', async () => {
    const plain: any = await machine.ask('/v1/openapi.json')
    const wrong: Record<string, string> = {}
    for (const [path, item] of Object.entries<object>(plain.paths))
      for (const [method, { 'x-roost-access': rule }] of Object.entries(item)) {
        const route = `${method.toUpperCase()} ${path}`
        const expected = !rule.callers.includes('owner') ? WRONG_KIND : includes(rule.scope) ? REACHED : LACKS_SCOPE
        // It forwards the daemon's own routes, some of which take effect.
        if (expected === REACHED && route in rules) continue
        const sample = sampleRequest(route, plain, { volume: 'missing' })
        const answer = await asToken({ ...sample, path: `/v1${sample.path}` })
        if (!expected.test(answer)) wrong[route] = answer
      }
    expect(Object.keys(plain.paths)).not.toEqual([])
    expect(wrong).toEqual({})
  })
})

describe('as a control, the same request reaches the route', () => {
  test.each(['job', 'peer', 'guest'] as const)('from a %s that it declares', (kind) =>
    expectAnswers(
      routesWhere((rule) => rule.callers.includes(kind)),
      senderOf(kind),
      REACHED,
    ),
  )

  test('if a member in good standing signed it', () =>
    expectAnswers(
      routesWhere(({ signed }) => signed),
      asOwnerOrPeer,
      REACHED,
      (route) => signedSampleOf(route, callers.member),
    ))

  test('from an owner who is an admin, with the loopback token or one with the scope admin', async () => {
    await change(callers.owner, 'admin')
    const { token } = await machine.ask('/node/tokens', { scopes: ['admin'] })
    const routes = routesWhere((rule, route) => rule.callers.includes('owner') && !STOPPING.includes(route))
    await expectAnswers(
      routes,
      sendTo(loopbackOf(target.api), () => bearerOf(machine)),
      REACHED,
    )
    await expectAnswers(
      routes,
      sendTo(loopbackOf(target.api), () => ({ authorization: `Bearer ${token}` })),
      REACHED,
    )
  })
})

describe("the machine's owner", () => {
  test.each([
    ['node', REFUSALS['wrong-role']],
    ['revoked', REFUSALS.revoked],
  ] as const)('loses every route that needs a role on becoming %s', async (standing, refusal) => {
    await change(callers.owner, standing)
    await expectAnswers(
      routesWhere(({ role }) => role),
      asOwner,
      refusal,
    )
  })

  test('can still stop the daemon', async () => {
    expect([...admin.uncaught, ...machine.uncaught]).toEqual([])
    await expectAnswers(['POST /leave'], asOwner, REACHED)
    await expectAnswers(['POST /shutdown'], sendTo(socketOf(admin.dataDir)), /^ok/)
  })
})

function bearerOf({ dataDir }: Machine): Record<string, string> {
  return { authorization: `Bearer ${readFileSync(join(dataDir, 'api.token'), 'utf8').trim()}` }
}
