//! The options of a socket. Those that this file does not name are remembered, and have no effect.

use linux_raw_sys::{errno::*, general::timeval, net::*};

use crate::{
    call::{Outcome, ensure, int_of, refused, unsupported, words_of},
    status::SECOND,
};

/// The level and the number of an option.
pub(crate) type Name = (u32, u32);

pub(super) const TCP: u32 = IPPROTO_TCP as u32;
const IP: u32 = IPPROTO_IP as u32;

pub(super) const REUSE_ADDRESS: Name = (SOL_SOCKET, SO_REUSEADDR);
pub(super) const REUSE_PORT: Name = (SOL_SOCKET, SO_REUSEPORT);
pub(super) const SEND_BUFFER: Name = (SOL_SOCKET, SO_SNDBUF);
pub(super) const RECEIVE_BUFFER: Name = (SOL_SOCKET, SO_RCVBUF);
const KEEP_ALIVE: Name = (SOL_SOCKET, SO_KEEPALIVE);
const LINGER: Name = (SOL_SOCKET, SO_LINGER);
const BROADCAST: Name = (SOL_SOCKET, SO_BROADCAST);
const DEVICE: Name = (SOL_SOCKET, SO_BINDTODEVICE);
const CONGESTION: Name = (TCP, TCP_CONGESTION);
const NO_DELAY: Name = (TCP, TCP_NODELAY);
const IDLE_SECONDS: Name = (TCP, TCP_KEEPIDLE);
const PROBE_SECONDS: Name = (TCP, TCP_KEEPINTVL);
const PROBES: Name = (TCP, TCP_KEEPCNT);
const USER_TIMEOUT: Name = (TCP, TCP_USER_TIMEOUT);
const TIMEOUTS: [Name; 2] = [(SOL_SOCKET, SO_RCVTIMEO_OLD), (SOL_SOCKET, SO_SNDTIMEO_OLD)];

/// The options that are on or off.
const SWITCHES: [Name; 5] = [REUSE_ADDRESS, REUSE_PORT, KEEP_ALIVE, BROADCAST, NO_DELAY];

/// The limits for `SO_SNDBUF` and `SO_RCVBUF`. Linux doubles the requested size.
const MIN_BUFFER: u32 = 2_304;
pub(crate) const MAX_BUFFER: u32 = 212_992;

#[derive(Clone, Debug, Default)]
pub(crate) struct Options(Vec<(Name, Vec<u8>)>);

/// When an idle connection is probed, and when it times out. Both times count from the peer's last segment.
pub(super) struct KeepAlive {
    pub(super) idle: u64,
    pub(super) interval: u64,
    pub(super) probes: u64,
}

fn default_of(name: Name) -> Option<i32> {
    match name {
        IDLE_SECONDS => Some(7_200),
        PROBE_SECONDS => Some(75),
        PROBES => Some(9),
        USER_TIMEOUT => Some(0),
        _ => SWITCHES.contains(&name).then_some(0),
    }
}

impl Options {
    pub(crate) fn set(&mut self, name: Name, mut value: Vec<u8>) -> Outcome {
        let may_be_short = name.0 == IP || matches!(name, DEVICE | CONGESTION);
        ensure(may_be_short || size_of::<i32>() <= value.len(), EINVAL)?;
        let number = int_of(&value);
        match name {
            IDLE_SECONDS | PROBE_SECONDS => ensure((1..=i16::MAX.into()).contains(&number), EINVAL)?,
            PROBES => ensure((1..=i8::MAX.into()).contains(&number), EINVAL)?,
            USER_TIMEOUT => ensure(0 <= number, EINVAL)?,
            LINGER => {
                let seconds = value.get(size_of::<i32>()..size_of::<linger>()).ok_or(EINVAL)?;
                value = [&i32::from(number != 0).to_le_bytes(), seconds].concat();
            }
            (SOL_SOCKET, SO_TYPE | SO_DOMAIN | SO_PROTOCOL | SO_ACCEPTCONN | SO_ERROR) => {
                return Err(ENOPROTOOPT.into());
            }
            SEND_BUFFER | RECEIVE_BUFFER => {
                value = (2 * number.cast_unsigned().clamp(MIN_BUFFER, MAX_BUFFER)).to_le_bytes().into();
            }
            // Linux returns the name with one NUL, or nothing.
            DEVICE => {
                value.truncate(value.iter().take_while(|byte| **byte != 0).count());
                value.extend((!value.is_empty()).then_some(0));
            }
            (IP, IP_ADD_MEMBERSHIP | MCAST_JOIN_GROUP) => return unsupported("multicast"),
            _ if SWITCHES.contains(&name) => value = i32::from(number != 0).to_le_bytes().into(),
            _ => (),
        }
        if default_of(name).is_some() {
            value.truncate(size_of::<i32>());
        }
        self.0.retain(|(other, _)| *other != name);
        self.0.push((name, value));
        Ok(0)
    }

    fn given(&self, name: Name) -> Option<&[u8]> {
        self.0.iter().find(|(other, _)| *other == name).map(|(_, value)| &value[..])
    }

    pub(crate) fn value(&self, name: Name) -> Outcome<Vec<u8>> {
        match self.given(name) {
            Some(value) => Ok(value.to_vec()),
            None if name == DEVICE => Ok(Vec::new()),
            None if name == LINGER => Ok(vec![0; size_of::<linger>()]),
            None if TIMEOUTS.contains(&name) => Ok(vec![0; size_of::<timeval>()]),
            None => default_of(name).map(|value| value.to_le_bytes().into()).ok_or_else(|| {
                refused(ENOPROTOOPT, &format!("socket option {} of level {}", name.1, name.0))
            }),
        }
    }

    /// The value of an option, or 0 if it has none.
    pub(super) fn number(&self, name: Name) -> u64 {
        self.given(name).map(int_of).or_else(|| default_of(name)).unwrap_or(0).unsigned_abs().into()
    }

    pub(crate) fn is_on(&self, name: Name) -> bool {
        self.number(name) != 0
    }

    pub(super) fn keep_alive(&self) -> Option<KeepAlive> {
        self.is_on(KEEP_ALIVE).then(|| KeepAlive {
            idle: self.number(IDLE_SECONDS) * SECOND,
            interval: self.number(PROBE_SECONDS) * SECOND,
            probes: self.number(PROBES),
        })
    }

    pub(super) fn user_timeout(&self) -> Option<u64> {
        const MILLISECOND: u64 = SECOND / 1_000;
        self.is_on(USER_TIMEOUT).then(|| self.number(USER_TIMEOUT) * MILLISECOND)
    }

    /// Whether `SO_LINGER` is on with a time of zero.
    pub(super) fn resets_on_close(&self) -> bool {
        self.given(LINGER).is_some_and(|value| int_of(value) != 0 && int_of(&value[size_of::<i32>()..]) == 0)
    }

    pub(crate) fn timeout(&self, is_read: bool) -> Option<u64> {
        let [for_reads, for_writes] = TIMEOUTS;
        let value = words_of(self.given(if is_read { for_reads } else { for_writes })?);
        let [seconds, microseconds] = value.first_chunk()?.map(|part| part.min(u32::MAX.into()));
        Some(seconds * SECOND + microseconds * 1_000).filter(|timeout| 0 < *timeout)
    }

    pub(crate) fn limits_blocking(&self) -> bool {
        TIMEOUTS.iter().filter_map(|name| self.given(*name)).flatten().any(|byte| *byte != 0)
    }
}
