// Runs on a test machine until its stdin closes. It keeps the machine's mount namespace alive, and lets the test reach
// loopback ports there through the sockets ~/PORT.sock.
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'

const [home, ...ports] = process.argv.slice(2)
for (const port of ports)
  createServer({ allowHalfOpen: true }, (client) => {
    pipeline(client, connect(Number(port), '127.0.0.1'), client, () => client.destroy())
  }).listen(`${home}/${port}.sock`)
process.stdin.resume().on('end', () => process.exit())
console.log('ready')
