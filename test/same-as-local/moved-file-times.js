// Preloaded into daemons and commands. Moves the clock as moved-clock.js does, and the file system's with it: times on disk
// read as that much later. Jobs see the real clock and the real times, which agree with each other too.
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'

const realNow = Date.now
await import('../year/moved-clock.js')

/** Whole seconds, so that a time survives the way there and back exactly. */
const offsetS = () => Math.round((Date.now() - realNow()) / 1_000)

for (const name of ['mtimeMs', 'ctimeMs'])
  Object.defineProperty(fs.Stats.prototype, name, {
    set(realMs) {
      Object.defineProperty(this, name, { value: realMs + offsetS() * 1_000, enumerable: true, writable: true })
    },
  })

// Node.js takes a negative number for the present, but not a negative string.
const realTimeOf = (time) => String((time instanceof Date ? time / 1_000 : Number(time)) - offsetS())

for (const functions of [fs, fs.promises])
  for (const name of Object.keys(functions).filter((key) => /^[fl]?utimes/.test(key))) {
    const real = functions[name]
    functions[name] = (file, access, change, ...rest) => real(file, realTimeOf(access), realTimeOf(change), ...rest)
  }
syncBuiltinESMExports()
