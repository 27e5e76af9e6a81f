import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { isPrivateEndpoint } from '../../../../lib/http/index.ts'
import { QUEUED, type Outcome, type Target } from '../../../../plugins/monitor/alerts/protocol/index.ts'
import { Sender } from '../../../../plugins/monitor/alerts/sender.ts'
import { temporaryDirectory } from '../../../node/data/temporary.ts'
import { grid } from '../../../node/vo/grid.ts'
import { serveFile } from '../../../support/web-server.ts'

const HOSTILE = 'a"; exit 1 # $(exit 1)\r\nBcc: x@example.org\n.\n\0é'
const delivery = {
  ...{ ...QUEUED, event: 'firing' as const, ruleKey: '', episode: 1, recipient: 1, sinceMs: 0, atMs: 0 },
  ...{ subjectId: 'id', subject: HOSTILE, values: { Fault: HOSTILE } },
}

/**
 * Sends from the first machine of a grid, for its owner, for the member `guest`, or for a key without a session.
 * `GUEST_ID` in the settings stands for that member's id.
 */
async function send(
  who: 'owner' | 'guest' | 'logged out',
  target: Target,
  settings = {},
  jobMail?: string,
): Promise<Outcome> {
  const { vo, first, joined } = await grid()
  const [owner, guest] = [first.user.id, (await joined('guest')).at.user.id]
  const config = JSON.parse(JSON.stringify(settings).replaceAll('GUEST_ID', guest))
  const sender = new Sender(
    { config, trust: vo.trust, service: () => ({ command: jobMail }) as never },
    new AbortController().signal,
  )
  const signer = { member: who === 'guest' ? guest : owner, sessionKey: who === 'owner' ? owner : guest }
  return sender.send(delivery, { ...target, ...signer, id: 1, origin: undefined, ruleId: undefined }, undefined)
}

test.each([
  ['owner', {}, 'sent'],
  ['logged out', {}, 'refused'],
  ['guest', {}, 'refused'],
  ['guest', { alertPrivateWebhooks: ['GUEST_ID'], alertCommands: ['other'] }, 'refused'],
  ['guest', { alertCommands: ['guest'] }, 'refused'],
  ['guest', { alertCommands: ['GUEST_ID'] }, 'sent'],
] as const)('a command of the %s member with the settings %j is %s', async (who, config, state) => {
  const file = join(temporaryDirectory(), 'ran')
  const to = `echo "$ROOST_ALERT_SUBJECT" && cat >${file}`
  expect(await send(who, { type: 'command', to }, config)).toMatchObject({ state })
  expect(existsSync(file) && JSON.parse(readFileSync(file, 'utf8')).subject).toBe(state === 'sent' && HOSTILE)
})

test("another member's webhook reaches this machine only if its owner allows that", async () => {
  const { url, asked } = await serveFile((_, response) => response.end())
  for (const host of ['127.0.0.1', 'localhost', '2130706433', '[::ffff:127.0.0.1]'])
    expect(await send('guest', { type: 'webhook', to: url.replace('127.0.0.1', host) })).toMatchObject({
      state: 'refused',
    })
  expect(asked).toEqual([])
  expect(await send('guest', { type: 'webhook', to: url }, { alertPrivateWebhooks: 'GUEST_ID' })).toEqual({
    state: 'sent',
  })
})

test('classifies addresses as private or public', () => {
  const addresses = [
    '10.1.2.3',
    '172.31.0.1',
    '192.168.1.1',
    '100.64.0.1',
    'fd12::1',
    '::ffff:10.0.0.1',
    '2001:db8:7::1',
  ]
  expect(addresses.filter((remoteAddress) => !isPrivateEndpoint({ remoteAddress }))).toEqual(['2001:db8:7::1'])
})

test.each([
  [503, 'retrying'],
  [404, 'failed'],
  [307, 'failed'],
  [0, 'retrying'],
])('after the status %i a webhook is %s, and the error does not reveal its URL', async (status, state) => {
  const { url, asked } = await serveFile((_, response) =>
    status ? response.writeHead(status, { location: '/' }).end() : response.destroy(),
  )
  expect(await send('owner', { type: 'webhook', to: url })).toEqual({
    state,
    error: expect.not.stringMatching(/127|data/),
  })
  expect(asked).toHaveLength(1)
})

test('names and addresses cannot add a header or end a mail', async () => {
  const file = join(temporaryDirectory(), 'mail')
  const config = { mail: `cat >>${file}` }
  expect(await send('guest', { type: 'mail', to: 'ops\nBcc: x' }, config)).toMatchObject({ state: 'failed' })
  expect(await send('guest', { type: 'mail', to: 'ops' }, config)).toEqual({ state: 'sent' })
  expect(readFileSync(file, 'utf8').match(/^(To:|Bcc:|\.).*/gm)).toEqual(['To: ops'])
})

test("another member's webhook needs the owner's consent, and then still stays off private addresses", async () => {
  const { url } = await serveFile((_, response) => response.end())
  const refusal = (setting: string): object => ({ state: 'refused', error: expect.stringContaining(setting) })
  expect(await send('guest', { type: 'webhook', to: url })).toMatchObject(refusal('alertWebhooks: true'))
  expect(await send('guest', { type: 'webhook', to: url }, { alertWebhooks: true })).toMatchObject(
    refusal('alertPrivateWebhooks'),
  )
})

test.each([
  ['alice', {}, ['own-webhook']],
  ['alice', { alertWebhooks: true }, ['webhook']],
  [undefined, {}, ['none']],
  [undefined, { alertPrivateWebhooks: ['bob'] }, ['private']],
])('a machine of %s with the settings %j offers %j', (user, config, channels) => {
  const host = { config, trust: { user }, service: () => undefined }
  expect(new Sender(host as never, new AbortController().signal).channels).toEqual(channels)
})

test.each([
  ['owner', 'sent'],
  ['guest', 'refused'],
] as const)("the %s's mail and webhook are %s by a machine that does not send for others", async (who, state) => {
  const { url } = await serveFile((_, response) => response.end())
  const settings = { alertWebhooks: false, alertPrivateWebhooks: 'GUEST_ID' }
  expect(await send(who, { type: 'webhook', to: url }, settings)).toMatchObject({ state })
  expect(await send(who, { type: 'mail', to: 'ops' }, {}, 'cat')).toMatchObject({ state })
})

test('names the missing program of its own mail command', () => {
  const host = { config: { mail: 'no-such-mailer -t' }, trust: {} }
  expect(new Sender(host as never, new AbortController().signal).checks()).toMatchObject([
    { state: 'failed', hint: expect.stringContaining('plugins.monitor.mail') },
  ])
})
