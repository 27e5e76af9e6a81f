// Preloaded into test daemons if ROOST_TEST_DELAY_MS is set. It delays what each TCP connection receives, so that a test
// that does not wait for a change to spread fails often instead of rarely. The API's Unix socket stays fast.
import { Socket } from 'node:net'

const delayMsMax = Number(new URL(import.meta.url).searchParams.get('ms'))
const { push } = Socket.prototype
/** Each connection has its own latency, so that messages overtake each other on different paths. */
const delays = new WeakMap()

Socket.prototype.push = function (chunk) {
  if (!delays.has(this)) delays.set(this, this.remotePort ? Math.ceil(Math.random() ** 2 * delayMsMax) : 0)
  const delayMs = delays.get(this)
  if (delayMs === 0) return push.call(this, chunk)
  setTimeout(() => {
    if (this.destroyed) return
    push.call(this, chunk)
    if (chunk === null) this.read(0)
  }, delayMs)
  return this.readableLength < this.readableHighWaterMark
}
