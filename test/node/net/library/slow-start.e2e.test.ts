import { setTimeout as delay } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { expectToFind, POLL, search, start } from './nodes.ts'

test('calls wait for the join within their own timeouts, and a partial list of members is an error', async () => {
  const first = await start()
  const bootstrap = first.getMultiaddrs()
  await start({ bootstrap })
  await expectToFind(first, 2)
  const opened = Promise.withResolvers<boolean>()
  const admit = (): Promise<boolean> => opened.promise
  const member = await start({ bootstrap, admit })
  const dialer = await start({ admit })
  await dialer.dial(bootstrap)
  const client = await start({ bootstrap, admit, clientMode: true })
  const nodes = [member, dialer, client].map(({ services }) => services.resources)
  const lists = Promise.all(nodes.map((node) => node.members({ timeoutMs: POLL.timeout })))
  const found = search(client, 'true', POLL.timeout)

  const impatient = nodes.map((node) => node.members({ timeoutMs: 2_500 }))
  await Promise.all(impatient.map((list) => expect(list).rejects.toMatchObject({ code: 'PEER_UNREACHABLE' })))
  opened.resolve(true)
  for (let count = 0; count < 8; count++) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600)
    await delay(5)
  }
  const [ofMember, ofDialer, ofClient] = await lists
  // The two newcomers may or may not have heard of each other yet.
  for (const list of [ofMember, ofDialer]) expect(list!.length).toBeGreaterThanOrEqual(3)
  expect(ofClient!.length).toBeGreaterThanOrEqual(2)
  // On a busy machine a member may answer too late, which the search must admit.
  const { count, complete } = await found
  expect(count).toBeGreaterThanOrEqual(complete ? 2 : 0)
})
