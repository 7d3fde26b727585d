package console

func (s *Server) routeMesh() {}
