import { CLUSTER_NAME, optionsIn, usageError } from '../../slurm/index.ts'
import { userName } from '../invocation.ts'
import { columnsOf, printColumns, type ListFields } from './field-list.ts'
import { listOf, type Tool } from './tool.ts'

/**
 * A grid has no accounts, and sbatch accepts any. Snakemake submits only to an account that one of these tools lists,
 * so they list the one that sacct shows, and `SBATCH_ACCOUNT`.
 */
function accounts(): string[] {
  return [...new Set([CLUSTER_NAME, process.env['SBATCH_ACCOUNT'] || CLUSTER_NAME])]
}

const FIELDS: ListFields<string> = {
  Account: [10, (account) => account],
  Cluster: [10, () => CLUSTER_NAME],
  User: [10, userName],
}

export const sacctmgr: Tool = {
  program: 'sacctmgr',
  operands: 'list user|account|association|cluster [format=FIELDS]',
  options: optionsIn('associations/s help/h noheader/n parsable/p parsable2/P'),
  async run(context, args) {
    if (!/^(list|show) (user|account|assoc|cluster)/i.test(args.operands.join(' ')))
      throw usageError(
        'only `list user`, `account`, `association` and `cluster` are available; manage members with `roost vo`',
      )
    const format =
      args.operands.find((word) => /^format=/i.test(word))?.slice('format='.length) ?? 'Cluster,Account,User'
    await printColumns(context, args, columnsOf(format.split(','), FIELDS), accounts())
  },
}

export const sshare: Tool = {
  program: 'sshare',
  options: optionsIn('format/o= noheader/n parsable/p parsable2/P Users/U'),
  run: (context, args) =>
    printColumns(context, args, columnsOf(listOf(args, 'format') ?? ['Account%-20', 'User'], FIELDS), accounts()),
}
