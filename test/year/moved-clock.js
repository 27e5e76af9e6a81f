// Preloaded into daemons and commands. Moves the wall clock ahead by the milliseconds in the file ROOST_TEST_CLOCK. When
// the file changes, interval timers of 15 minutes or more fire, as they would have in the time that was skipped.
import { readFileSync } from 'node:fs'

const readOffset = () => Number(readFileSync(process.env.ROOST_TEST_CLOCK, 'utf8'))
const real = { Date, setInterval, clearInterval }
const slowTasks = new Map()
let offsetMs = readOffset()

const now = () => real.Date.now() + offsetMs
globalThis.Date = new Proxy(real.Date, {
  construct: (target, args, newTarget) => Reflect.construct(target, args.length === 0 ? [now()] : args, newTarget),
  get: (target, name) => (name === 'now' ? now : target[name]),
})
globalThis.setInterval = (task, everyMs, ...args) => {
  const timer = real.setInterval(task, everyMs, ...args)
  if (everyMs >= 900_000) slowTasks.set(timer, () => task(...args))
  return timer
}
globalThis.clearInterval = (timer) => {
  slowTasks.delete(timer)
  real.clearInterval(timer)
}

real
  .setInterval(() => {
    const before = offsetMs
    offsetMs = readOffset()
    // Wait for the other daemons to move their clocks too.
    if (offsetMs !== before) setTimeout(() => slowTasks.forEach((task) => task()), 500).unref()
  }, 50)
  .unref()
