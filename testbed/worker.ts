// The worker thread of `roost sim run directory`. It replaces the thread's clocks and network before anything else loads.
import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import os from 'node:os'
import { VirtualTime } from './virtual-time.ts'

// A run depends on no interface of this machine, and hole punching cannot reach a real host at a simulated address.
os.networkInterfaces = () => ({})
net.Socket.prototype.connect = net.Server.prototype.listen = () => {
  throw new Error('a simulated node cannot use real sockets')
}
syncBuiltinESMExports()

const time = new VirtualTime()
time.install()
await (await import('./main.ts')).playForParent(time)
