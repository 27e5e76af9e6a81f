import type { JSX } from 'preact'
import { submittedIdOf } from '../../../../../aem/protocol/index.ts'
import type { Job, Top } from '../../../../../aem/service/http/index.ts'
import { formatBytes, useQuery } from '../../../lib/index.ts'
import { Meter, Stat } from '../../../ui/index.ts'
import { formatAmount } from '../../machines/usage.ts'
import { liveUseByJob, type Share } from '../common/index.ts'

/** Shows what a running job uses now, next to what it has reserved. */
export function LiveStats({ job: { id, units, array } }: { readonly job: Job }): JSX.Element | null {
  const onlyNode = units.length === 1 && units[0]?.node
  const { data, error } = useQuery<Top>(onlyNode ? `/aem/top/nodes/${onlyNode}` : '/aem/top')
  const use = liveUseByJob(data?.nodes ?? [], (jobId) => (array ? submittedIdOf(jobId) : jobId)).get(id)
  if (!use || error) return null
  const stat = (label: string, { used, reserved }: Share, format = formatAmount): JSX.Element => (
    <Stat
      label={label}
      value={format(used)}
      detail={reserved > 0 ? `of ${format(reserved)} reserved` : 'None reserved'}
    >
      {reserved > 0 && <Meter label={label} value={used ?? 0} max={reserved} />}
    </Stat>
  )
  return (
    <div class="stats">
      {stat('Cores in use', use.cores)}
      {stat('Memory in use', use.memory, formatBytes)}
      {use.gpus.reserved > 0 && stat('GPUs in use', use.gpus)}
    </div>
  )
}
