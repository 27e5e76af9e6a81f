export {
  RESERVED_COUNT_MAX,
  ReservedRoom,
  type Present,
  type Reserved,
  type ReservingNode,
} from './reservation-calendar.ts'
export { inTheWayText } from './text.ts'
