import { hash } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { pinImage } from '../../../aem/registry/index.ts'
import { temporaryDirectory } from '../execution/fixture.ts'

const LOGIN = { username: 'ann', password: 'secret' }

test('downloads each manifest once, and logs in only when the anonymous allowance is used up', async () => {
  const registry = { architecture: 'amd64', leftCount: 2, answersHead: true }
  const server = createServer(({ method, url, headers: { authorization, host } }, response) => {
    if (url!.startsWith('/token')) return response.end(JSON.stringify({ token: authorization ? 'ann' : 'anonymous' }))
    if (!authorization)
      return response.writeHead(401, { 'www-authenticate': `Bearer realm="http://${host}/token"` }).end()
    if (method === 'HEAD' && !registry.answersHead) return response.writeHead(405).end()
    const isAnonymous = authorization.endsWith('anonymous')
    if (isAnonymous && method === 'GET') {
      if (registry.leftCount === 0) return response.writeHead(429).end()
      registry.leftCount--
    }
    const platform = { os: 'linux', architecture: registry.architecture }
    const index = JSON.stringify({ manifests: [{ digest: `sha256:${'0'.repeat(64)}`, size: 1, platform }] })
    response.setHeader('ratelimit-remaining', `${isAnonymous ? registry.leftCount : 9};w=21600`)
    return response.setHeader('docker-content-digest', `sha256:${hash('sha256', index)}`).end(index)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close())
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`
  const home = temporaryDirectory()
  writeFileSync(`${home}/config.json`, JSON.stringify({ auths: { [host]: LOGIN } }))
  vi.stubEnv('XDG_CACHE_HOME', home)
  onTestFinished(() => void vi.unstubAllEnvs())
  const pin = (hasLogin: boolean): ReturnType<typeof pinImage> =>
    pinImage(`docker://${host}/tool:1`, {
      env: hasLogin ? { DOCKER_CONFIG: home } : undefined,
      signal: new AbortController().signal,
    })

  const first = await pin(true)
  expect(first).toMatchObject({ architectures: ['amd64'], login: undefined })
  expect([await pin(true), registry.leftCount]).toEqual([first, 1])
  registry.leftCount = 0
  expect([await pin(false), await pin(true)]).toEqual([first, first])
  registry.architecture = 'arm64'
  expect(await pin(false)).toMatchObject({ architectures: [] })
  registry.answersHead = false
  await expect(pin(false)).rejects.toMatchObject({ hint: expect.stringContaining('docker login') })
  expect(await pin(true)).toMatchObject({ architectures: ['arm64'], login: undefined })
})
