import type { JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { ConflictList, VolumeHealth, VolumeReport } from '../../../../xfs/service/index.ts'
import { formatBytes, href, plural, useParam, useQuery, useRoster, useSession } from '../../lib/index.ts'
import { Badge, Button, Loaded, MembersOnly, Notice, Page, Tabs } from '../../ui/index.ts'
import { Browser } from './browser.tsx'
import { Conflicts } from './conflicts.tsx'
import { Copies } from './copies.tsx'
import { joinPath, volumeRoute } from './paths.ts'
import { replicationState } from './replication.ts'
import { NewSnapshotDialog, Snapshots } from './snapshots.tsx'
import { Trash } from './trash.tsx'
import { Uploads } from './uploads.tsx'

/** How often to ask for the progress of a repair while it is shown. */
const PROGRESS_MS = 1_000
/** How often to ask for conflicts while they are not shown. The catalog walks each conflicting folder to answer. */
const CONFLICTS_MS = 30_000
const TABS = [
  { id: 'browse', label: 'Browse' },
  { id: 'trash', label: 'Trash' },
  { id: 'conflicts', label: 'Conflicts' },
  { id: 'snapshots', label: 'Snapshots' },
  { id: 'copies', label: 'Copies' },
]

export function VolumePage({ name }: { readonly name: string }): JSX.Element {
  const [wanted, setTab] = useParam('tab', 'browse')
  const tab = TABS.some(({ id }) => id === wanted) ? wanted : 'browse'
  const path = joinPath(useParam('path')[0])
  const query = useQuery<VolumeReport>(volumeRoute(name))
  const { data } = query
  const health = useQuery<VolumeHealth>(
    data && volumeRoute(name, '/health'),
    tab === 'copies' ? { everyMs: PROGRESS_MS } : {},
  )
  const { nameOf } = useRoster()
  const { member } = useSession()
  const conflicts = useQuery<ConflictList>(
    data && member && volumeRoute(name, '/conflicts'),
    tab === 'conflicts' ? {} : { everyMs: CONFLICTS_MS },
  )
  const conflictsCount = conflicts.data?.conflicts.length ?? 0
  const tabs = TABS.filter(({ id }) => id !== 'conflicts' || id === tab || conflictsCount > 0 || data?.allowsOffline)
  const [isSnapshotting, setSnapshotting] = useState(false)
  const refusal =
    data && data.owner !== member?.id
      ? `Only the volume's owner, ${nameOf(data.owner)}, can take and delete snapshots.`
      : undefined
  const state = data && health.data && !health.error && replicationState(health.data, data.copiesCount)
  return (
    <Page
      title={name}
      crumbs={[{ label: 'Files', href: href(['files']) }]}
      description={data && summaryOf(data, nameOf(data.owner))}
      badge={
        state && (
          <Badge dot tone={state.tone}>
            {state.label}
          </Badge>
        )
      }
      actions={
        data && (
          <Button icon="camera" disabledReason={refusal} onClick={() => setSnapshotting(true)}>
            Take snapshot
          </Button>
        )
      }
    >
      {conflictsCount > 0 && tab !== 'conflicts' && (
        <Notice
          tone="warning"
          title={`This volume has ${plural(conflictsCount, 'conflict')}`}
          action={
            <Button small href={href(['files', name], { tab: 'conflicts' })}>
              Review
            </Button>
          }
        >
          Some offline changes could not be merged.
        </Notice>
      )}
      <Uploads />
      <Loaded query={query}>
        {(volume) => (
          <Tabs label="Volume" value={tab} onChange={setTab} tabs={tabs}>
            {tab === 'browse' && (
              <MembersOnly>
                <Browser key={path} volume={name} path={path} />
              </MembersOnly>
            )}
            {tab === 'trash' && (
              <MembersOnly>
                <Trash volume={volume} />
              </MembersOnly>
            )}
            {tab === 'conflicts' && (
              <MembersOnly>
                <Loaded query={conflicts}>{(list) => <Conflicts volume={name} conflicts={list.conflicts} />}</Loaded>
              </MembersOnly>
            )}
            {tab === 'snapshots' && <Snapshots volume={name} refusal={refusal} />}
            {tab === 'copies' && <Loaded query={health}>{(found) => <Copies volume={volume} health={found} />}</Loaded>}
          </Tabs>
        )}
      </Loaded>
      {isSnapshotting && <NewSnapshotDialog volume={name} onClose={() => setSnapshotting(false)} />}
    </Page>
  )
}

function summaryOf({ usedBytes, quotaBytes, copiesCount, keyId }: VolumeReport, owner: string): string {
  const size = formatBytes(usedBytes) + (quotaBytes === undefined ? '' : ` of ${formatBytes(quotaBytes)}`)
  return [size, plural(copiesCount, 'copy', 'copies'), keyId && 'encrypted', `owned by ${owner}`]
    .filter(Boolean)
    .join(' · ')
}
