// Slows this process's clocks and timers by the factor ROOST_SLOWDOWN, counting from the Unix time ROOST_SLOWDOWN_SINCE.
// If the links are slowed by the same factor, only the processor seems faster (time dilation: Gupta et al., NSDI 2006).
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import promisedTimers from 'node:timers/promises'

const factor = Number(process.env.ROOST_SLOWDOWN)
const sinceMs = Number(process.env.ROOST_SLOWDOWN_SINCE)
const stretch = (ms = 0) => Math.min(Math.ceil(ms * factor), 2 ** 31 - 1)

function replace(object, name, wrap) {
  object[name] = wrap(object[name].bind(object))
}

replace(Date, 'now', (now) => () => sinceMs + Math.floor((now() - sinceMs) / factor))
replace(performance, 'now', (now) => () => now() / factor)
replace(os, 'uptime', (uptime) => () => uptime() / factor)
replace(AbortSignal, 'timeout', (timeout) => (ms) => timeout(stretch(ms)))
replace(
  promisedTimers,
  'setTimeout',
  (sleep) =>
    (ms, ...rest) =>
      sleep(stretch(ms), ...rest),
)
for (const name of ['setTimeout', 'setInterval'])
  replace(
    globalThis,
    name,
    (start) =>
      (task, ms, ...rest) =>
        start(task, stretch(ms), ...rest),
  )
syncBuiltinESMExports()
