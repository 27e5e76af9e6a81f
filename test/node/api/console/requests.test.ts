import { describe, expect, test } from 'vitest'
import { jobListSchema, jobSchema } from '../../../../aem/service/http/index.ts'
import { browserCommands } from '../../../../lib/terminal/index.ts'
import { decode } from '../../../../node/codec/index.ts'
import { headersForDaemon, headersForPage } from '../../../../node/api/console/headers.ts'
import { requireOwnSite } from '../../../../node/api/console/origin.ts'
import { RequestSigner, type JsonObject } from '../../../../node/api/v1/index.ts'
import { builtInPlugins } from '../../../../node/main.ts'

describe('Host and Origin', () => {
  const direct = { origin: 'http://127.0.0.1:7680' }
  const proxied = { origin: 'https://grid.example.org' }

  test.each([
    ['127.0.0.1:7680', undefined, direct],
    ['localhost:9000', 'http://localhost:9000', direct],
    ['[::1]:9000', 'http://[::1]:9000', direct],
    ['grid.example.org', proxied.origin, proxied],
    ['127.0.0.1:7680', proxied.origin, proxied],
  ])('%s from %s is accepted', (host, origin, site) => {
    expect(() => requireOwnSite({ host, origin }, site)).not.toThrow()
  })

  test.each([
    [undefined, undefined, direct],
    ['example.org:7680', undefined, direct],
    ['127.0.0.1.example.org', undefined, direct],
    ['example.org@localhost', undefined, direct],
    ['127.0.0.1:7680', 'http://127.0.0.1:7681', direct],
    ['127.0.0.1:7680', 'null', direct],
    ['grid.example.org', 'http://grid.example.org', proxied],
    ['grid.example.org', 'https://grid.example.org:8443', proxied],
  ])('%s from %s is refused', (host, origin, site) => {
    expect(() => requireOwnSite({ host, origin }, site)).toThrow(expect.objectContaining({ code: 'DENIED' }))
  })
})

describe('headers', () => {
  test.each(['text/html', 'image/svg+xml', 'text/javascript', 'application/pdf', 'application/json, text/html'])(
    'a response of type %s becomes an opaque attachment',
    (type) => {
      const given = new Headers({
        'content-type': type,
        'set-cookie': 'a=b',
        location: '/',
        'content-security-policy': '',
      })
      expect(headersForPage(given)).toEqual({
        'content-type': 'application/octet-stream',
        'content-disposition': 'attachment',
        'x-accel-buffering': 'no',
      })
    },
  )

  test('any file name fits into one parameter', () => {
    expect(headersForPage(new Headers(), `ä'";\r\n\ud800`)['content-disposition']).toBe(
      "attachment; filename*=UTF-8''%C3%A4%27%22%3B%0D%0A%EF%BF%BD",
    )
  })

  test('the page cannot pass credentials to the daemon', () => {
    const given = { range: 'bytes=0-1', authorization: 'x', cookie: 'x', 'roost-guest': 'x', 'roost-statement': 'x' }
    expect(headersForDaemon(given)).toEqual({ range: 'bytes=0-1' })
  })
})

describe('signing', () => {
  const signer = new RequestSigner(builtInPlugins)
  const jobId = 'a'.repeat(26)
  const context = {
    node: async () => 'here',
    sign: async (action: string, body: unknown) => ({ action, body }),
    keys: { get: async (name: string) => Buffer.from(name) },
  } as never

  async function signed(route: string, json: JsonObject = {}): Promise<any> {
    const { headers, body } = await signer.sign(context, route, async () => json)
    const bytes = headers['roost-statement'] ? Buffer.from(headers['roost-statement'], 'base64') : body
    return bytes && decode(bytes, { bytesMax: 1_024 })
  }

  test('every route of a job or volume gets the signature that its access rule names', async () => {
    const rules = Object.entries(await signer.allRules())
      .map(([key, { access }]) => [key, access] as const)
      .filter(([key, rule]) => / \/(aem\/jobs|xfs)\//.test(key) && rule.callers.includes('owner'))
      .filter(([, rule]) => rule.signed && rule.signed !== 'job.submit' && rule.console !== false)
    expect(rules.length).toBeGreaterThan(40)
    for (const [key, rule] of rules)
      expect((await signed(key.replace('{id}', jobId).replace(/\{\w+\}/g, '1')))?.action, key).toBe(rule.signed)
  })

  test('the page gets no signature that its route does not offer to the console', async () => {
    expect(await signed('POST /fleet/actions')).toBeUndefined()
    expect((await signed('POST /fleet/verify')).action).toBe('fleet.verify')
  })

  test('the path decides which job is signed for', async () => {
    expect((await signed(`POST /aem/jobs/${jobId}_3/cancel`, { jobId: 'other' })).body).toEqual({ jobId: `${jobId}_3` })
    expect((await signed(`GET /aem/jobs/${jobId}_3/why`)).body).toEqual({ jobId, via: 'here' })
    expect(await signed(`POST /aem/jobs/${jobId}_3/units/0/sessions/s1`)).toBeUndefined()
  })

  test("a job id from a peer cannot redirect the page's request to another route or job", () => {
    const ids = ['../../node/pause?', `${jobId}/cancel?`, '%2e%2e', jobId, `${jobId}_3`]
    for (const { shape } of [jobSchema, jobListSchema.shape.jobs.element])
      expect(ids.filter((id) => shape.id.safeParse(id).success)).toEqual([jobId, `${jobId}_3`])
  })

  test('the page can silence an alert, but not set a command that outlasts its session', async () => {
    const route = 'POST /monitor/alerts/changes'
    expect((await signed(route, { type: 'silence' })).action).toBe('alerts.change')
    await expect(signed(route, { type: 'notify', targets: [] })).rejects.toMatchObject({ code: 'DENIED' })
  })

  test("a volume's name cannot lead out of the keyring", async () => {
    const keyFor = async (name: string): Promise<string | undefined> =>
      (await signer.sign(context, 'POST /xfs/volumes', async () => ({ name }))).headers['roost-volume-key']
    expect([await keyFor('home'), await keyFor('../../user')]).toEqual(['aG9tZQ', undefined])
  })
})

test.each([
  [{}, 'linux', []],
  [{ WAYLAND_DISPLAY: 'w' }, 'linux', [['xdg-open'], ['x-www-browser']]],
  [{}, 'darwin', [['open']]],
  [{ SSH_CONNECTION: 'x', DISPLAY: ':10' }, 'linux', []],
  [{ SSH_CONNECTION: 'x', BROWSER: 'first --tab %s:second' }, 'linux', [['first', '--tab', '%s'], ['second']]],
] as const)('the browsers for %j on %s are %j', (env, platform, commands) => {
  expect(browserCommands(env, platform)).toEqual(commands)
})
