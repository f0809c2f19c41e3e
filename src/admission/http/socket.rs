//! Opens a listening TCP socket. `[::]` listens on both IPv6 and IPv4, or only on IPv4 if the machine has no IPv6.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use socket2::{Domain, Socket, Type};
use tokio::net::TcpListener;

use crate::admission::start_error::StartError;

/// The length of the kernel's queue of connections that wait to be accepted.
const BACKLOG: i32 = 1024;

/// Listens on `address`, and returns the listener with the address that was actually bound. Must be called on a tokio
/// runtime.
pub(crate) fn bind_listener(address: SocketAddr) -> Result<(TcpListener, SocketAddr), StartError> {
    let to_start_error = |error| StartError::Listen { address, error };
    let listener = listen_with_ipv4_fallback(address, open_tcp_listener).map_err(to_start_error)?;
    let bound_address = listener.local_addr().map_err(to_start_error)?;
    Ok((listener, bound_address))
}

fn listen_with_ipv4_fallback<T>(address: SocketAddr, listen: impl Fn(SocketAddr) -> io::Result<T>) -> io::Result<T> {
    match listen(address) {
        // Kernels and sandboxes without IPv6 return many different errors, so any error causes a retry with IPv4. The
        // exception is a port in use, which is no reason to serve only IPv4.
        Err(error) if address.ip() == Ipv6Addr::UNSPECIFIED && error.kind() != io::ErrorKind::AddrInUse => {
            listen(SocketAddr::from((Ipv4Addr::UNSPECIFIED, address.port())))
        }
        result => result,
    }
}

fn open_tcp_listener(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(false)?; // The default depends on the sysctl `net.ipv6.bindv6only`.
    }
    socket.set_reuse_address(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bound_address_without_ipv6(address: &str, ipv6_error: io::ErrorKind) -> Option<String> {
        let listen = |address: SocketAddr| if address.is_ipv6() { Err(ipv6_error.into()) } else { Ok(address) };
        listen_with_ipv4_fallback(address.parse().unwrap(), listen).ok().map(|address| address.to_string())
    }

    #[test]
    fn only_the_unspecified_address_falls_back_to_ipv4() {
        assert_eq!(
            bound_address_without_ipv6("[::]:9443", io::ErrorKind::Unsupported).as_deref(),
            Some("0.0.0.0:9443")
        );
        assert_eq!(bound_address_without_ipv6("[::]:9443", io::ErrorKind::AddrInUse), None);
        assert_eq!(bound_address_without_ipv6("[::1]:9443", io::ErrorKind::Unsupported), None);
    }
}
