import { chmodSync } from 'node:fs'
import { expect, test } from 'vitest'
import { formatImageReference, parseImageReference, readDescription } from '../../../aem/protocol/index.ts'
import { originsOf } from '../../../aem/registry/client.ts'
import { findDockerLogin } from '../../../aem/registry/docker-login.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { writeTree } from '../execution/layout.ts'

const DIGEST = `sha256:${'a'.repeat(64)}`

test.each([
  ['python', 'docker.io/library/python:latest'],
  ['python:3.13-slim', 'docker.io/library/python:3.13-slim'],
  ['index.docker.io/python', 'docker.io/library/python:latest'],
  ['lab/my__tool', 'docker.io/lab/my__tool:latest'],
  ['localhost:5000', 'docker.io/library/localhost:5000'],
  ['localhost/tool', 'localhost/tool:latest'],
  ['[::1]:5000/a/b/c:V1', '[::1]:5000/a/b/c:V1'],
  [`Registry.test/tool@${DIGEST}`, `registry.test/tool@${DIGEST}`],
  [`tool:1@${DIGEST}`, `docker.io/library/tool:1@${DIGEST}`],
])('%s means %s', (name, full) => {
  expect(formatImageReference(parseImageReference(`docker://${name}`))).toBe(`docker://${full}`)
})

test.each([
  ['docker://Python', 'lower case'],
  ['docker://', 'expected docker://'],
  ['docker://a/../b', 'expected docker://'],
  ['docker://python:', 'a tag has'],
  ['docker://python@sha256:abc', 'a digest is'],
  ['docker://me:word@registry.test/tool', 'cannot contain credentials'],
  ['python:3.13', 'is written docker://'],
])('refuses %s', (container, message) => expect(() => readDescription({ run: 'x', container })).toThrow(message))

test('only registries on loopback may use plain HTTP', () => {
  expect(['docker.io', '127.0.0.1.test', 'localhost:5000'].map(originsOf)).toEqual([
    ['https://registry-1.docker.io'],
    ['https://127.0.0.1.test'],
    ['https://localhost:5000', 'http://localhost:5000'],
  ])
})

test("finds logins in Docker's configuration and in credential helpers", async () => {
  const auths = { 'https://index.docker.io/v1/': { auth: btoa('me:a:b') }, 'oauth.test': { identitytoken: 'token' } }
  const directory = writeTree(temporaryDirectory(), {
    'config.json': `\uFEFF${JSON.stringify({ auths, credHelpers: { 'helped.test': 'test' } })}`,
    'docker-credential-test': `#!/bin/sh\nread host\necho '{"Username":"me","Secret":"'$host'"}'`,
  })
  chmodSync(`${directory}/docker-credential-test`, 0o755)
  const env = { DOCKER_CONFIG: directory, PATH: directory }
  const hosts = ['docker.io', 'oauth.test', 'helped.test', 'other.test']
  expect(await Promise.all(hosts.map((host) => findDockerLogin(host, env)))).toEqual([
    { username: 'me', password: 'a:b' },
    { username: '<token>', password: 'token' },
    { username: 'me', password: 'helped.test' },
    undefined,
  ])
})
