import { join } from 'node:path'
import { Machine } from '../support/machine.ts'
import { fieldsOfValue } from './json-fields.ts'
import type { Build } from './release.ts'

/** Runs the commands that start and stop daemons with `--json`, and lists the fields that they print. */
export async function tourLifecycle({ entry }: Build): Promise<string[]> {
  const [first, second, developer] = [new Machine(), new Machine(), new Machine({ ROOST_DATA: '' })]
  developer.env['ROOST_DEV_DIR'] = join(developer.home, 'dev')
  const fields: string[] = []
  const run = async (machine: Machine, line: string, ...values: string[]): Promise<void> => {
    machine.install(entry)
    fields.push(...fieldsOfValue(await machine.json(...line.split(' '), ...values), `${line} $`))
  }
  try {
    await run(first, 'up --detach')
    await run(second, 'join', (await first.json('invite')).ticket)
    await run(second, 'leave')
    await run(first, 'down')
    for (const line of ['dev up -n 1', 'dev kill 1', 'dev restart 1', 'dev down']) await run(developer, line)
    return fields
  } finally {
    await Promise.all([first.run('down'), second.run('down'), developer.run('dev', 'down')])
    await Promise.all([first.end(), second.end(), developer.end()])
  }
}
