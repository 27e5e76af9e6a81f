import { expect, test } from 'vitest'
import { withNames } from '../../../node/cli/named-keys.ts'

const [lab, ada, stranger] = ['L', 'A', 'S'].map((letter) => `12D3KooW${letter.repeat(44)}`)
const daemon = {
  fetch: async () => Response.json({ nodes: [{ id: lab, name: 'lab-3' }], members: [{ id: ada, name: 'ada' }] }),
}

test('names the nodes and members in a message, by full or short id', async () => {
  expect(await withNames(`${lab}: 2 cores reserved for ${ada!.slice(0, 14)}, not ${ada}`, daemon)).toBe(
    'lab-3: 2 cores reserved for ada, not ada',
  )
})

test('keeps unknown ids, addresses and paths', async () => {
  const message = `${stranger} is not at /ip4/127.0.0.1/tcp/1/p2p/${lab}; try ${ada}/web`
  expect(await withNames(message, daemon)).toBe(message)
})

test('keeps the ids if the daemon does not answer', async () => {
  const stopped = { fetch: () => Promise.reject(new Error('refused')) }
  expect(await withNames(`${lab} is banned`, stopped)).toBe(`${lab} is banned`)
})
