import { chmodSync, mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { Keyring } from '../../../overlay/contract/index.ts'
import { keyringOf } from '../../../node/client/index.ts'

let directory: string
beforeEach(() => void (directory = mkdtempSync(join(tmpdir(), 'roost-keyring-'))))
afterEach(() => rmSync(directory, { recursive: true }))

const inGrid = (fingerprint: string): Keyring =>
  keyringOf(directory, async () => Response.json({ grid: { fingerprint } }))

test('stores keys by grid and name, and never overwrites one', async () => {
  const [one, other] = [inGrid('a'), inGrid('b')]
  expect(await one.get('vault')).toBeUndefined()
  await one.add('vault', Buffer.from('first'))
  await expect(one.add('vault', Buffer.from('second'))).rejects.toMatchObject({ code: 'CONFLICT' })
  expect(Buffer.from((await one.get('vault'))!).toString()).toBe('first')
  expect(await other.get('vault')).toBeUndefined()
  await one.remove('vault')
  expect(await one.get('vault')).toBeUndefined()
})

test('rejects a key file that other users can read', async () => {
  await inGrid('a').add('vault', Buffer.from('first'))
  expect(readdirSync(join(directory, 'keys/a'))).toEqual(['vault.key'])
  chmodSync(join(directory, 'keys/a/vault.key'), 0o644)
  await expect(inGrid('a').get('vault')).rejects.toMatchObject({ code: 'KEY_INVALID' })
})

test('refuses a name that leads out of the keyring', async () => {
  const keyring = inGrid('a')
  await keyring.add('vault', Buffer.from('first'))
  await expect(keyring.add('../../user', Buffer.from('other'))).rejects.toMatchObject({ code: 'USAGE' })
  await expect(keyring.get('../../user')).rejects.toMatchObject({ code: 'USAGE' })
  await expect(keyring.remove('../../user')).rejects.toMatchObject({ code: 'USAGE' })
  expect(readdirSync(directory)).toEqual(['keys'])
})
