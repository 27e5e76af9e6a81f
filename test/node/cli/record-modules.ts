import { appendFileSync } from 'node:fs'
import { registerHooks } from 'node:module'

// Preloaded with --import to record every module that `roost` imports or requires.
const file = process.env['RECORD_MODULES_IN']!
registerHooks({
  load(url, context, next) {
    appendFileSync(file, `${url}\n`)
    return next(url, context)
  },
})
