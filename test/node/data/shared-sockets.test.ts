import { once } from 'node:events'
import { chmodSync, symlinkSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { chooseSharedDaemon } from '../../../node/cli/commands/accounts/shared-daemon.ts'
import type { Session } from '../../../node/cli/session.ts'
import { anonymousFetch } from '../../../node/client/guest-fetch.ts'
import { listSharedSockets, ownSharedDirectory, sharedSocketName } from '../../../node/data/index.ts'
import { createCrypto, generateKey } from '../../../node/keys/index.ts'
import { HELLO_CONTEXT, toBase64url } from '../../../overlay/index.ts'
import { temporaryDirectory } from './temporary.ts'

const uid = process.getuid!()

/** Serves the greeting that a daemon of the account `signedUid` would give. */
async function serve(signedUid = uid) {
  const env = { ROOST_SHARED_DIR: temporaryDirectory() }
  const [key, directory] = [generateKey(), ownSharedDirectory(env)]
  const path = join(directory, sharedSocketName(key.id))
  const proof = toBase64url(createCrypto(key).sign(HELLO_CONTEXT, [signedUid, path]))
  const hello = { node: key.id, nodeName: 'pc', grid: { name: 'lab', fingerprint: 'f' }, proof }
  const server = createServer((_, response) => response.end(JSON.stringify(hello))).listen(path)
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const choose = () =>
    chooseSharedDaemon({ host: { env } } as unknown as Session, {
      ticket: undefined,
      via: String(uid),
      chosen: undefined,
    })
  return { env, directory, path, hello, choose }
}

test('an account keeps one directory, and links to it are ignored', async () => {
  const { env, directory, path } = await serve()
  symlinkSync(directory, `${directory}-link`)
  symlinkSync(path, `${path}-link`)
  expect(ownSharedDirectory(env)).toBe(directory)
  expect(listSharedSockets(env)).toEqual([{ path, uid }])
})

test("a socket that repeats the greeting of another account's daemon is not chosen", async () => {
  expect((await (await serve()).choose()).daemon).toMatchObject({ uid })
  await expect((await serve(uid + 1)).choose()).rejects.toMatchObject({ code: 'DAEMON_UNREACHABLE' })
})

test('a guest sends nothing to a socket that another account owns or could have replaced', async () => {
  const { env, directory, hello } = await serve()
  const fetchOf = (owner: number) =>
    anonymousFetch({ ...hello, uid: owner, account: 'alice' }, { env, signal: new AbortController().signal })
  await expect(fetchOf(uid + 1)('/')).rejects.toMatchObject({ code: 'DAEMON_UNREACHABLE' })
  const fetch = fetchOf(uid)
  expect(await (await fetch('/')).json()).toEqual(hello)
  chmodSync(directory, 0o777)
  await expect(fetch('/')).rejects.toMatchObject({ code: 'DAEMON_UNREACHABLE' })
})
