//! The frames that the two ends of a TCP connection exchange. This crate only passes them on, and shows
//! them in traces.
//!
//! A frame has a byte for its kind, the number of its connection in 32 bits, and a payload.

const OPEN: u8 = 0;
const ACCEPT: u8 = 1;
const DATA: u8 = 2;
const END: u8 = 3;
const RESET: u8 = 4;

/// Tells a process that all its connections to the sender are gone.
pub(crate) const BREAK: &[u8] = &[5, 0, 0, 0, 0];

/// An empty frame, which has no effect except that it is acknowledged.
pub(crate) const GREETING: &[u8] = &[];

/// Describes a frame for a trace.
pub(crate) fn render(frame: &[u8]) -> String {
    let Some((&[kind, number @ ..], payload)) = frame.split_first_chunk::<5>().filter(|_| frame != BREAK)
    else {
        return "earlier connections are gone".to_owned();
    };
    // The lowest bit says which end has opened the connection.
    let connection = u32::from_le_bytes(number) / 2;
    let words = match (kind, payload.first_chunk()) {
        (OPEN, Some(port)) => format!("connect to port {}", u16::from_le_bytes(*port)),
        (ACCEPT, _) => "accept".to_owned(),
        (DATA, _) => format!("{} bytes", payload.len()),
        (END, _) => "close".to_owned(),
        (RESET, _) => "reset".to_owned(),
        _ => "?".to_owned(),
    };
    format!("#{connection} {words}")
}
