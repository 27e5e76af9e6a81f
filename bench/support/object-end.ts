/** The remote process of `bench/objects.ts`: an object node, and a TCP server that returns 1 MiB per byte received. */
import { randomBytes } from 'node:crypto'
import { createServer, type AddressInfo } from 'node:net'
import { OBJECT_BYTES_MAX } from '../../xfs/protocol/index.ts'
import { startObjectNode } from './object-node.ts'

const { network } = await startObjectNode(process.argv[2]!, Number.MAX_SAFE_INTEGER)
const object = randomBytes(OBJECT_BYTES_MAX)
const plain = createServer((socket) => {
  socket.on('data', (asked) => {
    for (const _ of asked) socket.write(object)
  })
  socket.on('error', () => {})
})
await new Promise<void>((resolve) => plain.listen(0, '127.0.0.1', resolve))
const { port } = plain.address() as AddressInfo
process.send!({ self: network.self, addresses: network.addresses(), port })
