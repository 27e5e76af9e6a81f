import type { FunctionComponent, JSX } from 'preact'
import { useState } from 'preact/hooks'
import type { MachineDetail, MachineSettings } from '../../../../node/api/index.ts'
import { api, formatDuration, formatTime, href, useQuery, useSession } from '../../lib/index.ts'
import { Button, Loaded, Message, Notice, Page } from '../../ui/index.ts'
import { Activity } from './activity.tsx'
import { useControl, type ChangeDialogProps } from './control.ts'
import { CordonDialog, DrainDialog, LabelsDialog, OfferDialog } from './dialogs.tsx'
import { About, Labels, Lending, OwnerControls } from './facts.tsx'
import { History } from './history.tsx'
import { StatusBadge } from './status-badge.tsx'

const CRUMBS = [{ label: 'Machines', href: href(['machines']) }]

export function MachinePage({ nameOrId }: { nameOrId: string }): JSX.Element {
  const query = useQuery<MachineDetail>(`/machines/${encodeURIComponent(nameOrId)}`)
  const content = <Loaded query={query}>{(machine) => <Machine machine={machine} />}</Loaded>
  return query.data ? (
    content
  ) : (
    <Page title="Machine" crumbs={CRUMBS}>
      {content}
    </Page>
  )
}

function Machine({ machine }: { machine: MachineDetail }): JSX.Element {
  const { id, name, state } = machine
  const control = useControl(machine)
  const { settings, refusal, change } = control
  // A dialog keeps the settings that it was opened with, so that a refresh cannot disturb what is being typed.
  const [dialog, setDialog] = useState<{ Form: FunctionComponent<ChangeDialogProps>; settings: MachineSettings }>()
  const open = (Form: FunctionComponent<ChangeDialogProps>) => (): void => setDialog(settings && { Form, settings })
  const isDraining =
    machine.maintenance !== undefined &&
    settings?.windows.some(
      ({ fromMs, reason }) => reason !== machine.cordon && (reason === machine.maintenance || fromMs <= Date.now()),
    )
  const actions = (
    <>
      <Button icon="tag" disabled={!settings} onClick={open(LabelsDialog)}>
        Edit labels
      </Button>
      <Button icon="settings" disabled={!settings} onClick={open(OfferDialog)}>
        Change what it lends
      </Button>
      {isDraining ? (
        <Button icon="play" onClick={() => change({ operation: 'undrain' })}>
          Undrain
        </Button>
      ) : (
        <Button icon="stop" disabled={!settings} onClick={open(DrainDialog)}>
          Drain
        </Button>
      )}
      <CordonButton machine={machine} />
    </>
  )
  return (
    <Page
      title={name}
      crumbs={CRUMBS}
      badge={<StatusBadge machine={machine} />}
      description={refusal && <Message text={refusal} />}
      actions={actions}
    >
      {settings && <OwnerControls settings={settings} change={change} onEdit={open(OfferDialog)} />}
      <Labels machine={machine} />
      <StateNotice machine={machine} />
      {machine.cordon && (state !== 'alive' || machine.cordon !== machine.maintenance) && (
        <Notice tone="warning" title="No jobs are placed on this machine">
          {machine.cordon}
        </Notice>
      )}
      {state === 'alive' && <Activity machine={machine} change={settings && change} />}
      <History
        key={state}
        title={state === 'alive' ? 'History' : 'Its last hour'}
        node={id}
        isDown={state !== 'alive'}
      />
      <div class="grid">
        <About machine={machine} change={settings && change} />
        {settings && <Lending settings={settings} />}
      </div>
      {dialog && (
        <dialog.Form name={name} settings={dialog.settings} change={change} onClose={() => setDialog(undefined)} />
      )}
    </Page>
  )
}

function CordonButton({ machine }: { machine: MachineDetail }): JSX.Element | null {
  const { member, isOwner } = useSession()
  const [isOpen, setOpen] = useState(false)
  if (!isOwner || member?.role !== 'admin') return null
  return (
    <>
      {machine.cordon ? (
        <Button onClick={() => api.delete(`/vo/cordons/${machine.id}`)}>Uncordon</Button>
      ) : (
        <Button onClick={() => setOpen(true)}>Cordon</Button>
      )}
      {isOpen && <CordonDialog id={machine.id} name={machine.name} onClose={() => setOpen(false)} />}
    </>
  )
}

function StateNotice({ machine }: { machine: MachineDetail }): JSX.Element | null {
  const { state, sinceMs, maintenance, isAway, lastSeenAtMs, protocol } = machine
  if (protocol !== undefined)
    return (
      <Notice tone="warning" title="This machine has another version of roost">
        It is up, but cannot connect until the older side is upgraded.
      </Notice>
    )
  if (isAway && lastSeenAtMs)
    return (
      <Notice tone="info" title="This machine is away">
        Last seen {formatTime(lastSeenAtMs)}. Jobs that need it wait until it returns.
      </Notice>
    )
  const noticed = sinceMs === undefined ? '' : `Detected ${formatDuration(sinceMs)} ago. `
  if (state === 'alive')
    return maintenance === undefined ? null : (
      <Notice tone="warning" title="This machine accepts no new jobs">
        {maintenance}
      </Notice>
    )
  if (state === 'left')
    return (
      <Notice tone="info" title="This machine's daemon was stopped">
        {noticed}
      </Notice>
    )
  return (
    <Notice
      tone={state === 'dead' ? 'danger' : 'warning'}
      title={state === 'dead' ? 'This machine is down' : 'This machine is not answering'}
    >
      {noticed}Check its power and network, and run <code>roost doctor</code> on it.
    </Notice>
  )
}
