import { openDataDirectory } from '../../../node/data/index.ts'

// Locks a data directory, reports that on stdout and waits to be killed.
await openDataDirectory(process.argv[2]!)
process.stdout.write('open\n')
setInterval(() => undefined, 60_000)
