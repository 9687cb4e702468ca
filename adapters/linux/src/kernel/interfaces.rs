//! A server's network interfaces, `lo` and `eth0`, and the commands of netdevice(7) that describe them.

use std::{net::Ipv4Addr, ops::RangeInclusive};

use linux_raw_sys::{
    errno::*,
    ioctl::*,
    net::{AF_INET, IFNAMSIZ, net_device_flags::*},
};

use super::Kernel;
use crate::{
    call::{Call, Outcome, ensure, refused},
    network::ip_of,
};

pub(super) const COMMANDS: RangeInclusive<u32> = SIOCGIFNAME..=SIOCGIFINDEX;

/// The sizes of a `struct ifreq`, of the name at its start, and of a `struct sockaddr`.
const REQUEST_BYTES: usize = 40;
const NAME_BYTES: usize = IFNAMSIZ as usize;
const ADDRESS_BYTES: usize = 16;

const ARPHRD_ETHER: u16 = 1;
const ARPHRD_LOOPBACK: u16 = 772;

pub(super) struct Interface {
    pub(super) index: u32,
    /// With its NUL.
    pub(super) name: &'static [u8],
    pub(super) ip: Ipv4Addr,
    pub(super) prefix: u8,
    pub(super) flags: u32,
    pub(super) mtu: u32,
    pub(super) hardware: u16,
    pub(super) hardware_address: [u8; 6],
}

impl Interface {
    fn netmask(&self) -> Ipv4Addr {
        !Ipv4Addr::from(u32::MAX >> self.prefix)
    }

    pub(super) fn broadcast(&self) -> Option<Ipv4Addr> {
        (!self.ip.is_loopback()).then(|| self.ip | !self.netmask())
    }
}

pub(super) fn of(server: u64) -> [Interface; 2] {
    const WORKING: u32 = IFF_UP as u32 | IFF_RUNNING as u32;
    let loopback = Interface {
        index: 1,
        name: b"lo\0",
        ip: Ipv4Addr::LOCALHOST,
        prefix: 8,
        flags: WORKING | IFF_LOOPBACK as u32,
        mtu: 65_536,
        hardware: ARPHRD_LOOPBACK,
        hardware_address: [0; 6],
    };
    let [a, b, c, d] = ip_of(server).octets();
    let ethernet = Interface {
        index: 2,
        name: b"eth0\0",
        ip: ip_of(server),
        prefix: 24,
        flags: WORKING | IFF_BROADCAST as u32,
        mtu: 1_500,
        hardware: ARPHRD_ETHER,
        hardware_address: [2, 0, a, b, c, d],
    };
    [loopback, ethernet]
}

fn padded(parts: &[&[u8]], length: usize) -> Vec<u8> {
    let mut bytes = parts.concat();
    bytes.resize(length, 0);
    bytes
}

fn socket_address(ip: Ipv4Addr) -> Vec<u8> {
    padded(&[&AF_INET.to_le_bytes(), &ip.octets()], ADDRESS_BYTES)
}

/// Fills a `struct ifconf`. Without a buffer, it only gets the length that is needed.
fn list(all: &[Interface], call: &mut Call<'_>) -> Outcome {
    let [room, buffer] = call.read_words(call.args[2])?;
    let entry =
        |it: &Interface| padded(&[&padded(&[it.name], NAME_BYTES), &socket_address(it.ip)], REQUEST_BYTES);
    let mut bytes = Vec::from_iter(all.iter().flat_map(entry));
    if buffer != 0 {
        bytes.truncate((room as i32).max(0) as usize / REQUEST_BYTES * REQUEST_BYTES);
        call.write(buffer, &bytes)?;
    }
    call.write(call.args[2], &(bytes.len() as u32).to_le_bytes())
}

fn ioctl(server: u64, call: &mut Call<'_>) -> Outcome {
    let all = of(server);
    let command = call.flags(1);
    if command == SIOCGIFCONF {
        return list(&all, call);
    }
    let name = call.read(call.args[2], NAME_BYTES)?;
    let value_at = call.args[2].wrapping_add(NAME_BYTES as u64);
    if command == SIOCGIFNAME {
        let index = call.read_int(value_at)?.cast_unsigned();
        return call.write(call.args[2], all.iter().find(|it| it.index == index).ok_or(ENODEV)?.name);
    }
    let named = all.iter().find(|it| name.starts_with(it.name)).ok_or(ENODEV)?;
    let value = match command {
        SIOCGIFINDEX => named.index.to_le_bytes().into(),
        SIOCGIFFLAGS => (named.flags as u16).to_le_bytes().into(),
        SIOCGIFMTU => named.mtu.to_le_bytes().into(),
        SIOCGIFADDR | SIOCGIFDSTADDR => socket_address(named.ip),
        SIOCGIFNETMASK => socket_address(named.netmask()),
        SIOCGIFBRDADDR => socket_address(named.broadcast().unwrap_or(Ipv4Addr::UNSPECIFIED)),
        SIOCGIFHWADDR => [&named.hardware.to_le_bytes()[..], &named.hardware_address].concat(),
        _ => return Err(refused(ENOTTY, &format!("ioctl {command:#x}"))),
    };
    call.write(value_at, &value)
}

impl Kernel {
    /// Answers an `ioctl`, which fails unless it is one of the [`COMMANDS`].
    pub(super) fn describe_interfaces(&mut self, call: &mut Call<'_>) -> Outcome {
        self.descriptors.usable(call.int(0))?;
        ensure(COMMANDS.contains(&call.flags(1)), ENOTTY)?;
        ioctl(self.settings.server, call)
    }
}
