import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { VolumeHealth, VolumeReport } from '../../../../xfs/service/index.ts'
import { api, formatBytes, formatCount, formatDuration, plural, useQuery, useRoster } from '../../lib/index.ts'
import { Button, Card, Facts, Meter, Notice, StackedBar, Time, type Tone } from '../../ui/index.ts'
import { volumeRoute } from './paths.ts'

interface CopiesProps {
  readonly volume: VolumeReport
  readonly health: VolumeHealth
}

const copiesText = (count: number): string => plural(count, 'copy', 'copies')

/** Shows how many copies the chunks of a volume have, and the progress of their repair. */
export function Copies({ volume, health }: CopiesProps): JSX.Element {
  const { name, copiesCount, quorumCount } = volume
  const { byCopies = [], objectsCount, bytes, atMs, fromMs = 0, repairedCount = 0, leavingCount = 0 } = health
  const { nameOf } = useRoster()
  const catalog = useQuery<{ replicas: string[] }>(volumeRoute(name, '/catalog')).data
  const [requestedMs, setRequestedMs] = useState(0)
  const repair = async (): Promise<void> =>
    setRequestedMs((await api.post<{ atMs: number }>(volumeRoute(name, '/tend'))).atMs)
  const toneOf = (copies: number): Tone => (copies === 0 ? 'danger' : copies < copiesCount ? 'warning' : 'success')
  const parts = byCopies.flatMap((value, copies) =>
    value > 0
      ? [{ label: `${value === 1 ? 'chunk' : 'chunks'} with ${copiesText(copies)}`, value, tone: toneOf(copies) }]
      : [],
  )
  return (
    <>
      {health.repairing ? (
        <RepairProgress repairing={health.repairing} doneCount={repairedCount} />
      ) : (
        <Shortage volume={volume} health={health} />
      )}
      <Card
        title="Copies"
        description="Files are stored in chunks of up to 1 MiB. A regular check counts their copies and restores lost ones."
        actions={
          <Button icon="refresh" onClick={repair}>
            Check and repair
          </Button>
        }
      >
        <div class="stack">
          {parts.length > 0 && <StackedBar legend label="Chunks by number of copies" parts={parts.toReversed()} />}
          <Facts
            items={[
              [
                'Last check',
                fromMs < requestedMs ? 'In progress' : atMs === undefined ? 'Not yet' : <Time ms={atMs} />,
              ],
              objectsCount !== undefined && [
                'Data checked',
                `${formatBytes(bytes)} in ${plural(objectsCount, 'chunk')}`,
              ],
              repairedCount > 0 && ['Restored', copiesText(repairedCount)],
              leavingCount > 0 && ['On draining machines', copiesText(leavingCount)],
              ['Target', copiesText(copiesCount)],
              [
                'Write quorum',
                copiesText(quorumCount) +
                  (volume.isQuorumAuto && quorumCount > 1 ? ', or fewer while no other machine is up' : ''),
              ],
              ['Catalog replicas', catalog?.replicas.map(nameOf).sort().join(', ') ?? '–'],
            ]}
          />
        </div>
      </Card>
    </>
  )
}

function RepairProgress({
  repairing: { leftCount, leftBytes, leftMs, replaced },
  doneCount,
}: {
  readonly repairing: NonNullable<VolumeHealth['repairing']>
  readonly doneCount: number
}): JSX.Element {
  const { nameOf } = useRoster()
  const time = leftMs === undefined ? '' : `, about ${formatDuration(leftMs)}`
  const whose = replaced.length === 0 ? '' : ` Replacing the copies on ${replaced.map(nameOf).join(', ')}.`
  const total = doneCount + leftCount
  return (
    <Card title="Repair in progress" description={`${formatBytes(leftBytes)} left${time}.${whose}`}>
      <Meter
        label="Repair progress"
        tone="info"
        value={doneCount}
        max={total}
        text={`${formatCount(doneCount)} of ${copiesText(total)}`}
      />
    </Card>
  )
}

function Shortage({ volume, health: { byCopies = [], failedCount } }: CopiesProps): JSX.Element | null {
  if (byCopies[0])
    return (
      <Notice tone="danger" title={`No reachable copy of ${plural(byCopies[0], 'chunk')}`}>
        Some files cannot be read. Start the <a href="/machines">machines</a> that are down.
      </Notice>
    )
  if (failedCount)
    return (
      <Notice tone="warning" title={`${copiesText(failedCount)} could not be created`}>
        This volume needs {plural(volume.copiesCount, 'machine')} with free space. The repair continues when there are
        enough.
      </Notice>
    )
  if (byCopies.slice(0, volume.copiesCount).every((count) => count === 0)) return null
  return (
    <Notice tone="warning" title="Some copies are missing">
      They are restored automatically. A machine that is down has 15 minutes to return before its copies are replaced.
    </Notice>
  )
}
