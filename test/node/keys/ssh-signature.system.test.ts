import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { openSshKey } from '../../../node/cli/commands/accounts/ssh-signer.ts'
import { createCrypto, generateKey, sshSignerOf, withSshKeys } from '../../../node/keys/index.ts'
import { temporaryDirectory } from '../data/temporary.ts'

function createKey(...args: string[]): { file: string; fingerprint: string; env: Record<string, string> } {
  const home = temporaryDirectory()
  const file = join(home, 'key')
  execFileSync('ssh-keygen', ['-q', '-N', '', '-t', 'ed25519', '-f', file, ...args])
  const fingerprint = execFileSync('ssh-keygen', ['-lf', file], { encoding: 'utf8' }).split(' ')[1]!
  return { file, fingerprint, env: { PATH: process.env['PATH']!, HOME: home } }
}

describe.skipIf(spawnSync('ssh-keygen', ['-?']).error)('an SSH key', () => {
  test.each(['ed25519 256', 'rsa 2048', 'ecdsa 256', 'ecdsa 384', 'ecdsa 521'])(
    'of type %s signs exactly one value',
    async (kind) => {
      const [type, bits] = kind.split(' ')
      const { file, fingerprint, env } = createKey('-t', type!, '-b', bits!)
      const signature = Buffer.from((await openSshKey(`${file}.pub`, env).sign('context', 1)).proof, 'base64url')
      const { verify } = withSshKeys(createCrypto(generateKey()))
      expect(verify(fingerprint, 'context', 1, signature)).toBe(true)
      expect(verify(fingerprint, 'context', 2, signature)).toBe(false)
      expect(verify('SHA256:other', 'context', 1, signature)).toBe(false)
      for (const length of signature.keys())
        expect(verify(fingerprint, 'context', 1, signature.subarray(0, length))).toBe(false)
    },
  )

  test('is refused if it is weak, or signed for another program', async () => {
    const weak = createKey('-t', 'rsa', '-b', '1024')
    await expect(openSshKey(weak.file, weak.env).sign('context', 1)).rejects.toMatchObject({ code: 'KEY_INVALID' })
    const { file, env } = createKey()
    const armoured = execFileSync('ssh-keygen', ['-q', '-Y', 'sign', '-n', 'git', '-f', file], {
      env,
      input: 'x',
      encoding: 'utf8',
    })
    expect(
      sshSignerOf(Buffer.from('x'), Buffer.from(armoured.replaceAll(/-----.*-----/g, ''), 'base64')),
    ).toBeUndefined()
  })

  test('can have a passphrase', async () => {
    const { file, fingerprint, env } = createKey('-N', 'correct horse', '-a', '1')
    const askpass = `${file}.askpass`
    writeFileSync(askpass, '#!/bin/sh\necho "$ANSWER"\n', { mode: 0o700 })
    const sign = (ANSWER: string) =>
      openSshKey(file, { ...env, ANSWER, SSH_ASKPASS: askpass, SSH_ASKPASS_REQUIRE: 'force' }).sign('context', 1)
    expect((await sign('correct horse')).key).toBe(fingerprint)
    await expect(sign('wrong')).rejects.toThrow('incorrect passphrase')
  })

  test('can be in an agent only', async () => {
    const { file, fingerprint, env } = createKey()
    env['SSH_AUTH_SOCK'] = `${file}.agent`
    const agent = spawn('ssh-agent', ['-D', '-a', env['SSH_AUTH_SOCK']])
    onTestFinished(() => void agent.kill())
    await once(agent.stdout, 'data')
    execFileSync('ssh-add', ['-q', file], { env })
    rmSync(file)
    for (const given of [undefined, `${file}.pub`])
      expect((await openSshKey(given, env).sign('context', 1)).key).toBe(fingerprint)
  })
})
