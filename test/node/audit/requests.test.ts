import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Hono } from 'hono'
import { describe, expect, onTestFinished, test } from 'vitest'
import { commandText } from '../../../node/cli/commands/audit.ts'
import { repetitionOf } from '../../../node/cli/commands/history.ts'
import { isPublic, noteInvocation, readInvocations } from '../../../node/cli/invocation.ts'
import { audited, createSurface } from '../../../node/api/index.ts'
import type { Caller, RouteBindings } from '../../../overlay/contract/index.ts'
import {
  clipAuditText,
  COMMAND_HEADER,
  formatTicket,
  type RequestEvent,
  type RouteAudit,
} from '../../../overlay/index.ts'

const BOB: Caller = { via: 'socket', member: { id: 'bob', name: 'bob' } }

/** Sends requests to a plugin with one path, and returns what is recorded. */
async function recorded(requests: RequestInit[], caller = BOB, rule?: RouteAudit): Promise<RequestEvent[]> {
  const app = new Hono<RouteBindings>().on(['GET', 'POST'], '/:id/:token', async (context) =>
    context.text(await context.req.text()),
  )
  const access = { 'GET /{id}/{token}': { callers: ['owner'] }, 'POST /{id}/{token}': { callers: ['owner'] } }
  const running = { routes: { app, access, audit: rule && { 'POST /{id}/{token}': rule } } }
  const events: RequestEvent[] = []
  const routes = createSurface({ plugins: { running: () => running, failure: () => undefined } } as never)
  const surface = audited(routes, { record: (event) => events.push(event) })
  for (const init of requests) await surface(new Request('http://roost/toy/7/hidden?key=hidden', init), caller)
  expect(JSON.stringify(events)).not.toContain('hidden')
  return events
}

describe('the HTTP API', () => {
  const body = JSON.stringify({ size: 3, password: 'hidden' })
  const post = (command = ''): RequestInit => ({
    method: 'POST',
    body,
    headers: { 'content-length': `${body.length}`, [COMMAND_HEADER]: command },
  })

  test('records changes through a route without an audit rule, but not reads', async () => {
    expect(await recorded([{}, post('0123abcd [broken]')])).toMatchObject([
      { action: 'POST /toy/{id}/{token}', member: 'bob', object: '7', result: 'ok', via: 'socket' },
    ])
  })

  test('records a refused read', async () => {
    expect(await recorded([{}], { via: 'peer', peer: 'lab-2' })).toMatchObject([{ result: 'DENIED', from: 'lab-2' }])
  })

  test('records only the declared fields, once for each command', async () => {
    const requests = [post('0123abcd ["toy"]'), post('0123abcd ["toy"]'), post('89abcdef')]
    expect(await recorded(requests, BOB, { action: 'toy.set', when: 'command', fields: ['size'] })).toMatchObject([
      { action: 'toy.set', detail: 'size=3', args: ['toy'] },
      { command: '89abcdef' },
    ])
  })
})

describe('command lines', () => {
  test.each([
    'run --env A=b true',
    'exec 1 env',
    'join T',
    'vo login T',
    'fs lock a:/b sh',
    'fs put /home/bob/grades.csv a:/',
    'fs cp https://h/f?token=1 a:/',
  ])('`%s` stays private', (line) => expect(isPublic(line.split(' '))).toBe(false))

  test('a ticket that is pasted in the wrong place is not recorded', () => {
    const addresses = ['/ip4/127.0.0.1/tcp/1/p2p/12D3KooWJAqFFM7mT2mVnXRYmVn5eMdUTPyQvWFfBKbDfDkNJDbX']
    const ticket = formatTicket({
      name: 'a',
      fingerprint: 'ab'.repeat(32),
      secret: new Uint8Array(16),
      expiresAtMs: 1_000,
      addresses,
    })
    expect(isPublic(['vo', 'tickets', 'cancel', ticket])).toBe(false)
    const stateDir = mkdtempSync(join(tmpdir(), 'roost-state-'))
    onTestFinished(() => rmSync(stateDir, { recursive: true }))
    for (const arg of [ticket, 'sftp://bob:secret@host/file', 'plain']) noteInvocation(stateDir, ['cancel', arg])
    expect([...readInvocations(stateDir).values()]).toMatchObject([{ args: ['cancel', 'plain'] }])
    expect(clipAuditText(`id=${ticket}`)).toMatch(/^id=.{0,8}\[redacted\]$/)
  })

  test('cannot forge or hide terminal output', () => {
    expect(commandText(['a\nb', '\u001b[2K\u202e', "it's"])).toBe(
      String.raw`roost 'a\u{a}b' '\u{1b}[2K\u{202e}' 'it'\''s'`,
    )
  })

  const past = { id: '0123abcd', atMs: 0, result: 'ok', objects: ['abc'] }

  test('from another node are never repeated if they can run a program', () => {
    const args = ['fs', 'lock', 'a:/b', 'sh']
    expect(() => repetitionOf({ ...past, action: 'fs.request', args })).toThrow('cannot repeat')
    expect(repetitionOf({ ...past, action: 'job.submit', args }).args).toEqual(['rerun', 'abc'])
    expect(() => repetitionOf({ ...past, action: 'job.submit', objects: ['--help'] })).toThrow('cannot repeat')
  })

  test('are repeated on the job that @last meant then', () => {
    expect(repetitionOf({ ...past, action: 'job.cancel', args: ['cancel', '@last'] }).args).toEqual(['cancel', 'abc'])
  })
})
