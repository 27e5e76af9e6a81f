// Runs ceph/s3-tests against a fresh daemon on loopback. selection.py says which tests are left out.
//
// Usage: node scripts/s3-tests/run.ts CHECKOUT [PYTEST OPTIONS]
// PYTHON names an interpreter that has the suite's requirements (default: python3).

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Machine } from '../../test/support/machine.ts'
import { s3Environment, type S3Credentials } from '../../test/support/s3.ts'

const FILES = ['s3tests/functional/test_s3.py', 's3tests/functional/test_headers.py']
/** The suite requires all these accounts, but the selected tests use only the first. */
const ACCOUNTS = ['s3 main', 's3 alt', 's3 tenant', 'iam', 'iam root', 'iam alt root']

const [checkout, ...options] = process.argv.slice(2)
if (checkout === undefined || !FILES.every((file) => existsSync(join(checkout, file)))) {
  console.error('the first argument must be a checkout of https://github.com/ceph/s3-tests')
  process.exit(2)
}

const machine = new Machine()
try {
  await machine.up()
  await machine.json('fs', 's3', 'serve', '--port', '0')
  const key = await machine.json('fs', 's3', 'key')
  const env = {
    ...s3Environment(key, machine.home),
    S3TEST_CONF: join(machine.home, 's3tests.conf'),
    PYTHONPATH: import.meta.dirname,
  }
  writeFileSync(env.S3TEST_CONF, configurationFor(key))
  const words = ['-m', 'pytest', '-p', 'selection', '--tb=line', ...FILES, ...options]
  const pytest = spawn(process.env['PYTHON'] ?? 'python3', words, { cwd: checkout, env, stdio: 'inherit' })
  const [code] = await once(pytest, 'exit')
  process.exitCode = code ?? 1
} finally {
  await machine.end()
}

function configurationFor(key: S3Credentials & { member: string; memberName: string }): string {
  const { hostname, port } = new URL(key.endpoint)
  return `[DEFAULT]
host = ${hostname}
port = ${port}
is_secure = False
access_key = ${key.accessKeyId}
secret_key = ${key.secretAccessKey}
user_id = ${key.member}
display_name = ${key.memberName}
email = nobody@example.invalid
tenant = none
${ACCOUNTS.map((name) => `[${name}]`).join('\n')}
`
}
