//! Messages on an open link, in the form of its version.

use std::io::{self, ErrorKind};

use serde::{Serialize, de::DeserializeOwned};
use transport::{FrameError, NodeId};

use super::Identity;
use super::hello::{Parcel, Seen, VERSION, VERSION_WITH_CLAIMS};
use super::reader::Reader;
use crate::Notice;

/// Appends a message.
pub(super) fn encode<M: Serialize>(
    identity: &Identity,
    version: u32,
    message: &M,
    out: &mut Vec<u8>,
) -> Result<(), FrameError> {
    if version < VERSION_WITH_CLAIMS {
        return identity.framing().encode(message, out).map(drop);
    }
    let newest = identity.lives().own().newest;
    identity.parcels().encode(&Parcel::Message { newest, message }, out).map(drop)
}

/// Appends a pulse to this peer.
pub(super) fn encode_pulse(identity: &Identity, version: u32, peer: NodeId, out: &mut Vec<u8>) {
    let pulse = identity.lives().pulse(peer);
    let pulse = match pulse.claim.identity.filter(|_| version >= VERSION) {
        Some(cluster) => Parcel::<()>::IdentifiedPulse(pulse, cluster),
        None => Parcel::Pulse(pulse),
    };
    // It has some 60 bytes, and no limit on messages is that small: if one is, the peer hears no pulses.
    let _ = identity.parcels().encode(&pulse, out);
}

/// The next message of a peer, which comes with its handshake. Pulses before it are carried out.
pub(super) fn next<M: DeserializeOwned>(
    reader: &mut Reader,
    identity: &Identity,
    version: u32,
    (peer, seen): (NodeId, &Seen),
) -> io::Result<Option<M>> {
    let invalid = |error| io::Error::new(ErrorKind::InvalidData, error);
    if version < VERSION_WITH_CLAIMS {
        return reader.next(&identity.framing()).map_err(invalid);
    }
    loop {
        let pulse = match reader.next(&identity.parcels()).map_err(invalid)? {
            None => return Ok(None),
            Some(Parcel::Message { newest, message }) => {
                identity.lives().heard(peer, seen.mark(newest));
                return Ok(Some(message));
            }
            Some(Parcel::Pulse(pulse)) => pulse,
            Some(Parcel::IdentifiedPulse(mut pulse, cluster)) => {
                pulse.claim.identity = Some(cluster);
                pulse
            }
        };
        let mut lives = identity.lives();
        lives.heard(peer, seen.mark(pulse.newest));
        lives.hear_run(peer, &seen.run);
        if !lives.hear_pulse(peer, &pulse) {
            let reason = "it has other members or another log than this node";
            return Err(io::Error::new(ErrorKind::PermissionDenied, reason));
        }
    }
}

/// The notice for a link that [`next`] has closed, if the cause is a message that cannot be decoded.
pub(super) fn undecodable(peer: NodeId, error: &io::Error) -> Option<Notice> {
    let error = error.get_ref()?.downcast_ref::<FrameError>()?;
    Some(Notice::UndecodableMessage { peer, reason: error.to_string() })
}
