import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { privateKeyFromRaw } from '@libp2p/crypto/keys'
import { multiaddr } from '@multiformats/multiaddr'
import { expect, onTestFinished, test } from 'vitest'
import { loadKey, rawPrivateKey } from '../../../../node/keys/index.ts'
import { PROTOCOL_VERSION } from '../../../../overlay/index.ts'
import { REPLACE_MS } from '../../../../overlay/small-groups/replica-placement.ts'
import { Machine } from '../../../support/machine.ts'
import { makeOutsider } from '../../net/outsider.ts'

test('a machine with another protocol version is named, and keeps its replicas although another could take them', async () => {
  const machines = [new Machine(), new Machine(), new Machine(), new Machine()] as const
  const [first, second, third, spare] = machines
  onTestFinished(async () => void (await Promise.all(machines.map((machine) => machine.end()))))
  const joinAs = async (machine: Machine, name: string) =>
    machine.up('--name', name, '--join', (await first.json('invite')).ticket)
  await first.up('--name', 'n1')
  await joinAs(second, 'n2')
  const daemon = await joinAs(third, 'n3')
  await expect.poll(async () => (await first.json('find', 'FreeStore > 0')).nodes.length).toBe(3)
  await first.json('fs', 'create', 'home')
  await first.runWith({ stdin: 'x'.repeat(100_000) }, 'fs', 'put', '-', 'home:/file')
  const { id } = await third.ask('/status')
  const holders = async () => {
    const { replicas } = await first.ask('/node/replicas', {})
    const { voters, learners } = replicas.find((one: any) => one.id.startsWith('volume.home.'))
    return [...voters, ...learners].sort()
  }
  await expect.poll(async () => (await holders()).length).toBe(3)
  await joinAs(spare, 'n4')
  const before = await holders()
  expect(before).toContain(id)

  await third.kill(daemon)
  const outdated = await makeOutsider(privateKeyFromRaw(rawPrivateKey(loadKey(join(third.dataDir, 'node.key'))!)))
  onTestFinished(async () => outdated.stop())
  await outdated.handle('/roost/admission/1', () => {})
  for (const machine of [first, second, spare])
    await outdated.dial(multiaddr((await machine.ask('/status')).addresses[0]))

  const text = `roost is older on n3: protocol version 1, not ${PROTOCOL_VERSION}`
  await expect.poll(async () => (await first.run('nodes')).stdout).toMatch(/ n3 +outdated /)
  const { stdout } = await first.run('status')
  expect(stdout).toContain('3 alive, 0 suspect, 0 dead, 0 stopped, 1 outdated')
  expect(stdout).toContain(`${text}; upgrade roost on n3`)
  expect((await first.ask('/doctor')).checks).toContainEqual(expect.objectContaining({ state: 'failed', detail: text }))

  // Only the passing of the timeout can show that nothing happens.
  await sleep(1.5 * REPLACE_MS)
  expect(await holders()).toEqual(before)
})
