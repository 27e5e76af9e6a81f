import { RoostError } from 'roost-grid/plugin'

/** @type {import('roost-grid/plugin').CommandModule['register']} */
export function register(program, { fetch, output }) {
  program
    .command('tally')
    .description('show or change a shared counter')
    .argument('<name>', 'the counter')
    .option('--add <amount>', 'add a whole number, which may be negative')
    .action(async (name, { add }) => {
      if (add !== undefined && !/^-?\d+$/.test(add))
        throw new RoostError('USAGE', `--add: ${add} is not a whole number`, { hint: 'for example, use --add 3' })
      const change = {
        method: 'POST',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ amount: Number(add) }),
      }
      const response = await fetch(`/tally/counters/${encodeURIComponent(name)}`, add === undefined ? {} : change)
      const { value } = /** @type {{ value: number }} */ (await response.json())
      output.document({ name, value })
      output.line(String(value))
    })
}
