import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { RoostError, toBase64url } from '../../../../overlay/index.ts'
import type { Environment } from '../../../config/index.ts'
import { bytesToSign, SSH_NAMESPACE, sshSignerOf } from '../../../keys/index.ts'
import type { CredentialSigner } from '../../../vo/index.ts'

const DEFAULT_KEYS = ['id_ed25519', 'id_ecdsa', 'id_rsa']

export interface SshKey {
  readonly name: string
  readonly sign: CredentialSigner
}

/** Returns the given SSH key, or else the user's usual one. `ssh-keygen` signs, so passphrases and agents work. */
export function openSshKey(given: string | undefined, env: Environment): SshKey {
  const file =
    given ?? DEFAULT_KEYS.map((name) => join(env['HOME'] || homedir(), '.ssh', name)).find((path) => existsSync(path))
  if (file !== undefined && !existsSync(file))
    throw new RoostError('USAGE', `the SSH key ${file} does not exist`, {
      hint: 'give the path of a key, or create one with `ssh-keygen`',
    })
  const source = file === undefined ? { publicKey: firstKeyInAgent(env) } : { file }
  return {
    name: file === undefined ? 'agent' : basename(file, '.pub'),
    async sign(context, value) {
      const message = bytesToSign(context, value)
      const signature = runSshKeygen(source, message, env)
      const key = sshSignerOf(message, signature)
      if (key) return { key, proof: toBase64url(signature) }
      throw new RoostError(
        'KEY_INVALID',
        `${file ?? "the agent's first key"} is of a kind that roost does not accept`,
        {
          hint: 'use an Ed25519 or ECDSA key, or an RSA key of at least 2048 bits',
        },
      )
    },
  }
}

function firstKeyInAgent(env: Environment): string {
  const { status, stdout } = spawnSync('ssh-add', ['-L'], { env, encoding: 'utf8' })
  if (status === 0) return `${stdout.split('\n')[0]}\n`
  throw new RoostError('USAGE', 'found no SSH key in ~/.ssh or in an agent', {
    hint: 'name the key file, or use a ticket: run `roost invite --self` where you are logged in',
  })
}

function runSshKeygen(
  source: { file: string } | { publicKey: string },
  message: Uint8Array,
  env: Environment,
): Uint8Array {
  // The message is in a file, because ssh-keygen asks for a passphrase on its standard input.
  const directory = mkdtempSync(join(tmpdir(), 'roost-ssh-'))
  const write = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(directory, name), content, { mode: 0o600 })
    return join(directory, name)
  }
  try {
    const file = 'file' in source ? privateKeyOf(source.file) : write('key.pub', source.publicKey)
    const args = ['-q', '-Y', 'sign', '-n', SSH_NAMESPACE, '-f', file, write('message', message)]
    const { error, status, signal, stderr } = spawnSync('ssh-keygen', args, {
      env,
      encoding: 'utf8',
      stdio: ['inherit', 'ignore', 'pipe'],
    })
    if (error)
      throw new RoostError('USAGE', `cannot run ssh-keygen: ${error.message}`, {
        hint: 'install OpenSSH 8.1 or later, or use a ticket',
      })
    if (signal) throw new RoostError('CANCELLED', 'interrupted')
    if (status !== 0)
      throw new RoostError('KEY_INVALID', `ssh-keygen cannot sign with ${file}: ${stderr.trim().split('\n').at(-1)}`, {
        hint: 'the private key must be in that file or in your agent (`ssh-add`)',
      })
    return Buffer.from(readFileSync(join(directory, 'message.sig'), 'utf8').replaceAll(/-----.*-----/g, ''), 'base64')
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}

/** Returns the private key next to a public one, if there is one. ssh-keygen tries the agent first in either case. */
function privateKeyOf(file: string): string {
  const stripped = file.replace(/\.pub$/, '')
  return existsSync(stripped) ? stripped : file
}
